using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Tracks the tables in which this node has acknowledged writes that reached no majority, as <c>w=1</c> allows. An
/// isolated node may do that after the table was already dropped. So when it learns of the drop, it saves those rows to
/// a file instead of discarding them. Thread-safe.
/// </summary>
/// <remarks>
/// For example, n3 is cut off at 10:00, and the others drop a table at 10:01. At 10:02, n3 acknowledges a put with
/// <c>w=1</c>. When it reconnects and learns of the drop, it saves the rows that were written from 10:02 on.
/// </remarks>
internal sealed partial class IsolatedWrites(LocalReplicaManager local, ILogger logger)
{
    /// <summary>
    /// For each such table, the period of its writes that reached no majority. It is loaded on first use, so that
    /// creating this object does not open the replica's folder.
    /// </summary>
    private readonly Lazy<ConcurrentDictionary<long, Period>> _periods = new(() => Load(local.Open()));

    /// <summary>Whether <see cref="PersistAsync"/> has something new to store.</summary>
    private volatile bool _isChanged;

    /// <summary>Called by <c>WriteRound</c> once a write that needs no majority can no longer reach one.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="stampedAt">The time that is stored with the row. A retry has that of its first attempt.</param>
    /// <param name="sentAt">When this node sent the write to the replicas.</param>
    public void Track(long table, long stampedAt, long sentAt)
    {
        // Say a write is stamped at 10:00, and its retry is sent at 10:02. SaveDropped selects rows by their stamps, so
        // the period must start at 10:00. ConfirmTableExisted needs proof from after the sending, so it ends at 10:02.
        var write = new Period(Earliest: Math.Min(stampedAt, sentAt), Latest: sentAt);
        var wasTracked = _periods.Value.TryGetValue(table, out var before);
        var after = _periods.Value.AddOrUpdate(table, write, (_, period) => period.Including(write));

        // Only the start of a period is stored on disk, so a later end is no change.
        if (!wasTracked || after.Earliest != before.Earliest)
        {
            _isChanged = true;
        }
    }

    /// <summary>
    /// Reports that other replicas still had a table at <paramref name="time"/>, as a majority write or a finished
    /// comparison shows. If all its isolated writes are earlier, they preceded any drop, which may rightly remove them.
    /// The table is then no longer tracked.
    /// </summary>
    public void ConfirmTableExisted(long table, long time)
    {
        if (!_periods.Value.TryGetValue(table, out var period) || period.Latest >= time)
        {
            return;
        }

        // This removes nothing if another thread has extended the period since.
        if (_periods.Value.TryRemove(KeyValuePair.Create(table, period)))
        {
            _isChanged = true;
        }
    }

    /// <summary>Saves a dropped table's isolated writes, if it has any, before its rows are removed.</summary>
    public void SaveDropped(long table)
    {
        if (!_periods.Value.TryRemove(table, out var period))
        {
            return;
        }

        _isChanged = true;
        var reason =
            $"the leaderless table created at revision {table} was dropped while this node acknowledged writes to it "
            + "that no majority accepted";
        try
        {
            // The keys of the isolated writes are not tracked, so this saves every row that was written since the first
            // one. An operator can import the file.
            local.Lost.Save(local.Open(), table, LostRows.RangesOf(table), reason, period.Earliest);
        }
        catch (IOException failed)
        {
            // The rows are given up. Dropping a table is how a low disk frees space, so the drop must not wait until
            // there is space for the file.
            LogUnsaved(logger, reason, failed.Message);
        }
    }

    /// <summary>
    /// Stores the tracked tables in the folder, if they have changed: <c>(table:i64, earliest:i64) × n</c>. The latest
    /// time need not be stored: every confirmation after a restart is later than all writes before it.
    /// </summary>
    public Task PersistAsync()
    {
        if (!_isChanged)
        {
            return Task.CompletedTask;
        }

        // Clear the flag first, so that a change during the write is stored by the next call.
        Interlocked.Exchange(ref _isChanged, false);
        long[] pairs = [.. _periods.Value.SelectMany(table => new[] { table.Key, table.Value.Earliest })];
        return local.Open().StoreMetadataAsync(MetadataKeys.Isolated, MemoryMarshal.AsBytes(pairs.AsSpan()).ToArray());
    }

    private static ConcurrentDictionary<long, Period> Load(LocalReplica replica)
    {
        var pairs = MemoryMarshal.Cast<byte, long>(replica.FindMetadata(MetadataKeys.Isolated)).ToArray();
        var periods = new ConcurrentDictionary<long, Period>();
        foreach (var pair in pairs.Chunk(2))
        {
            var (table, earliest) = (pair[0], pair[1]);
            periods[table] = new Period(earliest, Latest: earliest);
        }

        return periods;
    }

    [LoggerMessage(1925, LogLevel.Error, "{Reason}. Those writes are lost, because they can't be saved: {Failure}")]
    private static partial void LogUnsaved(ILogger logger, string reason, string failure);

    /// <summary>The times of a table's first and last isolated write, in microseconds since 1970.</summary>
    private readonly record struct Period(long Earliest, long Latest)
    {
        public Period Including(Period other) =>
            new(Math.Min(Earliest, other.Earliest), Math.Max(Latest, other.Latest));
    }
}
