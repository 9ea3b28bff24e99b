using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace RaftCluster.Node.Replication.Leaderless;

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
    /// For each such table, the time of its earliest write that reached no majority, in microseconds since 1970 like
    /// all times here. It is loaded on first use, so that creating this object does not open the replica's folder.
    /// </summary>
    private readonly Lazy<ConcurrentDictionary<long, long>> _earliestWrite = new(() => Load(local.Open()));

    /// <summary>Whether that dictionary has changed since <see cref="PersistAsync"/> last stored it.</summary>
    private volatile bool _isChanged;

    /// <summary>Records a write that reached too few replicas.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="time">A time that is no later than the write's stamp.</param>
    public void Track(long table, long time)
    {
        if (!_earliestWrite.Value.TryGetValue(table, out var since) || time < since)
        {
            // Another thread may have recorded an earlier time since the check, so take the minimum again.
            _earliestWrite.Value.AddOrUpdate(table, time, (_, known) => Math.Min(known, time));
            _isChanged = true;
        }
    }

    /// <summary>
    /// Stops tracking a table that other replicas still had at <paramref name="time"/>, as a majority write or a
    /// finished comparison shows. Isolated writes from before then preceded any drop, which may rightly remove them. If
    /// the earliest one is later, this shows nothing, and the table stays tracked.
    /// </summary>
    public void ConfirmTableExisted(long table, long time)
    {
        if (
            _earliestWrite.Value.TryGetValue(table, out var since)
            && since < time
            && _earliestWrite.Value.TryRemove(table, out _)
        )
        {
            _isChanged = true;
        }
    }

    /// <summary>Saves a dropped table's isolated writes, if it has any, before its rows are removed.</summary>
    public void SaveDropped(long table)
    {
        if (!_earliestWrite.Value.TryRemove(table, out var since))
        {
            return;
        }

        _isChanged = true;
        var reason =
            $"the table without a leader of revision {table} was dropped while this node acknowledged writes "
            + "to it that no majority accepted";
        try
        {
            // The keys of the isolated writes are not tracked, so this saves every row that was written since the first
            // one. An operator can import the file.
            local.Lost.Save(local.Open(), table, LostRows.RangesOf(table), reason, since);
        }
        catch (IOException failed)
        {
            // The rows are given up. Dropping a table is how a low disk frees space, so the drop must not wait until
            // there is space for the file.
            LogUnsaved(logger, reason, failed.Message);
        }
    }

    /// <summary>
    /// Stores the tracked tables in the folder, if they have changed: <c>(table:i64, time:i64) × n</c>.
    /// </summary>
    public Task PersistAsync()
    {
        if (!_isChanged)
        {
            return Task.CompletedTask;
        }

        // Clear the flag first, so that a change during the write is stored by the next call.
        _isChanged = false;
        long[] pairs = [.. _earliestWrite.Value.SelectMany(table => new[] { table.Key, table.Value })];
        return local.Open().StoreMetadataAsync(MetadataKeys.Isolated, MemoryMarshal.AsBytes(pairs.AsSpan()).ToArray());
    }

    private static ConcurrentDictionary<long, long> Load(LocalReplica replica)
    {
        var pairs = MemoryMarshal.Cast<byte, long>(replica.FindMetadata(MetadataKeys.Isolated)).ToArray();
        return new(pairs.Chunk(2).Select(pair => KeyValuePair.Create(pair[0], pair[1])));
    }

    [LoggerMessage(1925, LogLevel.Error, "{Reason}. They are lost, because they can't be saved: {Failure}")]
    private static partial void LogUnsaved(ILogger logger, string reason, string failure);
}
