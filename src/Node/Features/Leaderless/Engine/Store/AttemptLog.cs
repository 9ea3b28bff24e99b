using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>What a replica knows of the earlier attempts of a write.</summary>
internal enum AttemptTrace : byte
{
    /// <summary>It may have forgotten them.</summary>
    Unknown = 0,

    /// <summary>None has read the row here, and the replica would remember if one had.</summary>
    None = 1,

    /// <summary>One has read the row here.</summary>
    Read = 2,
}

/// <summary>
/// Makes it safe to retry a write to a table without a leader, by remembering the recent attempts that this replica has
/// seen. An attempt reads the row from a quorum before it writes, and a retry first announces itself to a quorum.
/// Because majorities overlap, an attempt that arrives after its retry is rejected, and a retry learns whether an
/// earlier attempt may have written. Thread-safe.
/// </summary>
/// <remarks>
/// For example, attempt 1 of a put stalls on n1, and the client retries on n2, which announces attempt 2 to n2 and n3.
/// If attempt 1 had already read the row from a majority, n2 or n3 reports that. If it had not, one of them rejects its
/// read when it continues.
/// <para>
/// All attempts of a write have the same <c>WriteId</c>. An attempt's <c>AgeMs</c> is how long after the first attempt
/// the client sent it, so a later attempt has a greater age. The read phase calls <c>TryRecordRead</c>, and a retry
/// calls <c>Announce</c> before that. Only the retries are stored on disk. The reads are in memory, so after a restart
/// the log reports older attempts as unknown.
/// </para>
/// </remarks>
internal sealed class AttemptLog(TimeProvider time)
{
    /// <summary>
    /// Reads are remembered in two dictionaries of at most this many entries, which take about 2 MiB. When the newer is
    /// full, the older is discarded.
    /// </summary>
    private const int MaxReads = 32_768;

    /// <summary>Beyond this many announced writes, the oldest is forgotten.</summary>
    private const int MaxRetries = 4096;

    private readonly Lock _gate = new();

    /// <summary>
    /// For each announced write, by its id, the age of its newest attempt. The oldest announcement comes first.
    /// </summary>
    private readonly OrderedDictionary<ulong, long> _retries = [];

    /// <summary>
    /// For each write, by its id, the state of the row when an attempt first read it. A state is a number that each
    /// write of the row changes, so a retry that finds another one knows that the row was written since.
    /// </summary>
    private Dictionary<ulong, long> _reads = [];
    private Dictionary<ulong, long> _olderReads = [];

    private long _readsSince = time.GetTimestamp();

    /// <summary>
    /// The timestamp since which this log has every read, and the replicas and quorums have not changed. For a write
    /// that was first attempted before it, a missing entry proves nothing.
    /// </summary>
    private long _completeSince = time.GetTimestamp();

    private bool _hasUnsavedRetries;

    /// <summary>Records that an attempt reads a row.</summary>
    /// <returns>False if a later attempt was announced, so that this one must not continue.</returns>
    public bool TryRecordRead(WriteAttempt attempt, ReadOnlySpan<byte> record)
    {
        var state = ReplicaRecord.StateOf(record);
        lock (_gate)
        {
            if (IsSuperseded(attempt))
            {
                return false;
            }

            if (_reads.Count == MaxReads)
            {
                RotateReads();
            }

            // Keep the state that the first read saw, even if that read is in the older dictionary.
            _ = _reads.TryAdd(attempt.WriteId, _olderReads.GetValueOrDefault(attempt.WriteId, state));
            return true;
        }
    }

    /// <summary>
    /// Whether a later attempt of the same write was announced. The node that runs the write checks this too.
    /// </summary>
    public bool IsSuperseded(WriteAttempt attempt)
    {
        lock (_gate)
        {
            return _retries.TryGetValue(attempt.WriteId, out var newestAgeMs) && newestAgeMs > attempt.AgeMs;
        }
    }

    /// <summary>Records a retry. Its earlier attempts are rejected from now on.</summary>
    /// <param name="request">
    /// <c>write id:u64, age:i64, milliseconds since the first attempt:i64</c>. The last is the age plus the time for
    /// which the retry has waited on its coordinator.
    /// </param>
    /// <returns>
    /// <c>trace:u8, state:i64</c>: an <see cref="AttemptTrace"/>, and the row's state when an earlier attempt read it
    /// here. The state is 0, and unused, unless the trace is <see cref="AttemptTrace.Read"/>.
    /// </returns>
    public byte[] Announce(ReadOnlySpan<byte> request)
    {
        var retry =
            WriteAttempt.Read(request) ?? throw new InvalidDataException("the announcement of a retry has no id");
        var msSinceFirstAttempt = BitConverter.ToInt64(request[^sizeof(long)..]);
        lock (_gate)
        {
            Add(retry);
            _hasUnsavedRetries = true;

            // For example, a log that covers the last 5 s can't tell whether an attempt read the row 8 s ago.
            var msCoveredByLog = time.GetElapsedTime(_completeSince).TotalMilliseconds;
            if (msCoveredByLog < msSinceFirstAttempt)
            {
                return Respond(AttemptTrace.Unknown, state: 0);
            }

            return _reads.TryGetValue(retry.WriteId, out var state) || _olderReads.TryGetValue(retry.WriteId, out state)
                ? Respond(AttemptTrace.Read, state)
                : Respond(AttemptTrace.None, state: 0);
        }
    }

    /// <summary>
    /// Called when the replicas or quorums change: earlier attempts may have read other replicas, so nothing is known
    /// about them.
    /// </summary>
    public void MarkEarlierAttemptsUnknown()
    {
        lock (_gate)
        {
            _completeSince = time.GetTimestamp();
        }
    }

    /// <summary>
    /// Encodes the retries for the folder's metadata, so that their earlier attempts are still rejected after a
    /// restart; null if nothing has changed since the last call.
    /// </summary>
    public byte[]? TakeUnsaved()
    {
        lock (_gate)
        {
            if (!_hasUnsavedRetries)
            {
                return null;
            }

            _hasUnsavedRetries = false;
            return [.. _retries.SelectMany(retry => new WriteAttempt(retry.Key, retry.Value).Encode())];
        }
    }

    /// <summary>Loads what <see cref="TakeUnsaved"/> returned in an earlier process.</summary>
    public void Load(ReadOnlySpan<byte> saved)
    {
        lock (_gate)
        {
            // An encoded attempt has the same bytes as the struct in memory.
            foreach (var retry in MemoryMarshal.Cast<byte, WriteAttempt>(saved))
            {
                Add(retry);
            }
        }
    }

    private static byte[] Respond(AttemptTrace trace, long state) => [(byte)trace, .. BitConverter.GetBytes(state)];

    /// <summary>Remembers a retry. Announcements may arrive out of order, so the greatest age stays.</summary>
    private void Add(WriteAttempt retry)
    {
        _retries[retry.WriteId] = Math.Max(retry.AgeMs, _retries.GetValueOrDefault(retry.WriteId));
        if (_retries.Count > MaxRetries)
        {
            _retries.RemoveAt(0);
        }
    }

    /// <summary>Discards the older dictionary of reads, so that the log no longer covers their time.</summary>
    private void RotateReads()
    {
        // If the older dictionary has entries, they are lost now, and only the reads since _readsSince remain. A change
        // of the replicas may have set a later time already.
        if (_olderReads.Count > 0)
        {
            _completeSince = Math.Max(_completeSince, _readsSince);
        }

        var emptied = _olderReads;
        emptied.Clear();
        _olderReads = _reads;
        _reads = emptied;
        _readsSince = time.GetTimestamp();
    }
}
