using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Tracks the tables in which this node has acknowledged writes that reached no majority, as <c>w=1</c> allows. An
/// isolated node may do that after the table was already dropped. So when it learns of the drop, it saves those rows to
/// a file instead of discarding them. Thread-safe.
/// </summary>
internal sealed partial class IsolatedWrites(LocalReplicaManager local, ILogger logger)
{
    /// <summary>
    /// For each such table, the time of its earliest write that reached no majority, in microseconds since 1970 like
    /// all times here.
    /// </summary>
    private readonly Lazy<ConcurrentDictionary<long, long>> _earliestWrite = new(() => Load(local.Open()));
    private volatile bool _isChanged;

    /// <summary>Records a write that reached too few replicas.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="time">A time that is no later than the write's stamp.</param>
    public void Track(long table, long time)
    {
        if (!_earliestWrite.Value.TryGetValue(table, out var since) || time < since)
        {
            _earliestWrite.Value.AddOrUpdate(table, time, (_, known) => Math.Min(known, time));
            _isChanged = true;
        }
    }

    /// <summary>
    /// Called when other replicas still had a table at <paramref name="time"/>. If its earliest isolated write is
    /// older, the table had not been dropped when that write was made, so the table is no longer tracked.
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

    /// <summary>Saves the isolated writes of a dropped table to a file.</summary>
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
            // This saves the table's rows that were written at or after the earliest isolated write.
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
