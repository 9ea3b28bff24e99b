using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// A small file in the data folder that records the index, term and time of the cluster's first write: the first log
/// entry with a command for the rows. Entries before it, such as lists of members, are no writes.
/// </summary>
/// <remarks>
/// Two clusters can have the same id and different histories. For example, A has writes since 10:00, while B and C lose
/// their disks, start a cluster again, and first write at 12:00. Log indexes and terms repeat in both, but the times of
/// the first writes differ. So nodes exchange those times, in a <see cref="HistorySpan"/>, when they connect.
/// <para>
/// The file has a second use. The rows of a young cluster may be in memory only, so after a crash only this file shows
/// that anything in the log was committed.
/// </para>
/// </remarks>
internal sealed class FirstWrite
{
    private const string FileName = "first-write";

    // The index, the term and the time, and a checksum.
    private const int Bytes = (3 * sizeof(long)) + sizeof(ulong);

    private readonly Lock _gate = new();
    private readonly IDisk _disk;
    private readonly string _path;
    private readonly IRaftLog _log;

    // All zero while no write is known. A term of 0 with a time means that only the time is known, from a snapshot.
    private volatile WriteRecord _recorded = new(Index: 0, Term: 0, Time: 0);

    /// <summary>Reads the file, and removes it if it does not belong to this log.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public FirstWrite(IDisk disk, string data, IRaftLog log)
    {
        _disk = disk;
        _path = Path.Combine(data, FileName);
        _log = log;
        if (SmallFile.Read(disk, _path) is not { } bytes)
        {
            return;
        }

        if (Decode(bytes) is { } recorded && BelongsTo(log, recorded))
        {
            _recorded = recorded;
            return;
        }

        disk.Delete(_path);
        disk.SyncFolder(data);
    }

    /// <summary>The index of the first write; 0 if this node did not apply it.</summary>
    public long Index => _recorded is { Term: > 0 } recorded ? recorded.Index : 0;

    /// <summary>Its time; 0 if it is not known.</summary>
    public long Time => _recorded.Time;

    /// <summary>Reads the time that a folder records, without changing anything; 0 for none.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static long TimeIn(IDisk disk, string data) =>
        SmallFile.Read(disk, Path.Combine(data, FileName)) is { } bytes ? Decode(bytes)?.Time ?? 0 : 0;

    /// <summary>
    /// Describes this node's history for other nodes: the times of its first and last write, and up to which index it
    /// is known to have no write.
    /// </summary>
    public HistorySpan HistorySpanAt(AppliedPosition applied) =>
        _recorded switch
        {
            // This node applied the first write itself.
            { Term: > 0 } recorded => new HistorySpan(
                recorded.Time,
                applied.Time,
                EntriesBeforeFirstWrite: recorded.Index - 1
            ),
            // There is no write yet.
            { Time: 0 } when applied.Time == 0 => new HistorySpan(
                FirstWriteTime: 0,
                LastWriteTime: 0,
                EntriesBeforeFirstWrite: applied.Index
            ),
            // The first write came inside a snapshot, so its index is unknown.
            var recorded => new HistorySpan(recorded.Time, applied.Time),
        };

    /// <summary>
    /// Whether this node has applied no write, and its log lacks the writes that another node has committed. As a
    /// leader it would overwrite them, so it must not replicate to that node.
    /// </summary>
    /// <remarks>
    /// Having applied no write proves nothing by itself. A rightful new leader has every committed write in its log,
    /// but may not know yet that they are committed.
    /// </remarks>
    /// <param name="other">What the other node knows.</param>
    public bool LacksWritesOf(HistorySpan other, AppliedPosition applied)
    {
        if (!other.HasWrites || HistorySpanAt(applied).HasWrites)
        {
            return false;
        }

        // Find the first write in the log. It belongs to another history if its time contradicts the other node's.
        for (var index = Math.Max(applied.Index + 1, _log.FirstIndex); index <= _log.LastIndex; index++)
        {
            if (_log.Read(index, index, maximumBytes: 0) is [{ Kind: LogEntryKind.Command, Payload: var entry }])
            {
                var firstWriteTime = EntryCodec.ReadHeader(entry.Span).Time;
                return new HistorySpan(firstWriteTime, LastWriteTime: 0).Contradicts(other);
            }
        }

        // The log has no write at all.
        return true;
    }

    /// <summary>Records the first write, which left the rows at this position.</summary>
    public void Record(AppliedPosition position)
    {
        lock (_gate)
        {
            var recorded = new WriteRecord(position.Index, position.Term, position.Time);
            if (recorded != _recorded)
            {
                Write(recorded);
            }
        }
    }

    /// <summary>
    /// Adopts the time of the first write from the sender of a snapshot that is about to be installed.
    /// </summary>
    public void Inherit(long time)
    {
        lock (_gate)
        {
            if (time > 0 && _recorded.Time == 0)
            {
                // Index and term are placeholders. No entry has term 0, so after a restart the constructor keeps this
                // record only if the log starts after index 1, which shows that the snapshot was installed.
                Write(new WriteRecord(Index: 1, Term: 0, time));
            }
        }
    }

    /// <summary>Whether the log has the recorded entry, or has been compacted beyond it.</summary>
    private static bool BelongsTo(IRaftLog log, WriteRecord recorded) =>
        recorded.Index < log.FirstIndex || log.TermAt(recorded.Index) == recorded.Term;

    private void Write(WriteRecord recorded)
    {
        _recorded = recorded;
        Span<byte> bytes = stackalloc byte[Bytes];
        var writer = new SpanWriter(bytes);
        writer.I64(recorded.Index);
        writer.I64(recorded.Term);
        writer.I64(recorded.Time);
        SmallFile.WriteChecksum(bytes);
        try
        {
            SmallFile.Replace(_disk, _path, bytes);
        }
        catch (DiskException)
        {
            // The file only adds a safeguard. Without it, a restart forgets the first write, but learns nothing false.
        }
    }

    private static WriteRecord? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new SpanReader(bytes, "first write");
        return bytes.Length == Bytes && SmallFile.HasValidChecksum(bytes)
            ? new WriteRecord(Index: reader.I64(), Term: reader.I64(), Time: reader.I64())
            : null;
    }

    private sealed record WriteRecord(long Index, long Term, long Time);
}
