using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Keeps the log from growing for ever. When the log has grown enough, or enough time has passed, it flushes the rows
/// to disk, which is this node's snapshot, and drops the log before them. While the disk is low, it does so as soon as
/// that frees a segment. Between snapshots it records how far the log is committed.
/// </summary>
/// <param name="firstHeld">Given the first entry that this node keeps, returns the first that any member holds.</param>
internal sealed partial class LogCompactor(
    RowStore machine,
    IRaftLog log,
    CommitMarker commitMarker,
    ConfigurationStore configurations,
    Func<long, long> firstHeld,
    ConsensusOptions options,
    Action<int, string> stop,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    private readonly BackgroundLoops _loops = new();
    private long _snapshotIndex = machine.Persisted.Index;
    private long _snapshotAt = time.GetTimestamp();

    // The first entry that the last snapshot has left for this node's own needs.
    private long _keptAnyway;
    private long _droppedBefore;

    public void Start() => _loops.Start("log compaction", OnFailure.EndNode, _ => RunAsync());

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();

        // If the next start can't read the rows, this shows which changes of members were committed.
        var applied = machine.Applied;
        commitMarker.Write(applied.Index, applied.Term);
    }

    private async Task RunAsync()
    {
        try
        {
            while (true)
            {
                await SharedTimer.DelayAsync(_pollInterval, time, _loops.Token);
                var applied = machine.Applied;

                // The newest rows may be only in memory, so after a crash this marker is what shows that their entries
                // were committed.
                commitMarker.Write(applied.Index, applied.Term);
                if (IsDue())
                {
                    // RocksDB flushes its memory, which may take a while. Writes continue meanwhile.
                    await Task.Run(TakeSnapshot, CancellationToken.None);
                }
                else
                {
                    Truncate();
                }
            }
        }
        catch (StorageException failed)
        {
            stop(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
        }
    }

    private bool IsDue()
    {
        var hasNewEntries = machine.Applied.Index > _snapshotIndex;
        return hasNewEntries
            && (
                WouldFreeSpace()
                || log.BytesFrom(_snapshotIndex + 1) >= options.SnapshotBytes
                || time.GetElapsedTime(_snapshotAt) >= options.SnapshotInterval
            );
    }

    /// <summary>
    /// Whether the disk is low and compaction would free space: a segment can be dropped, and the disk can take the
    /// rows that must be flushed first.
    /// </summary>
    private bool WouldFreeSpace() =>
        options.DiskSpace?.Invoke() is { IsLow: true } space
        && log.FirstIndexRetaining(bytes: 0) > Math.Max(log.FirstIndex, _keptAnyway)
        && space.Free > log.BytesFrom(_snapshotIndex + 1);

    private void TakeSnapshot()
    {
        try
        {
            machine.Flush();
        }
        catch (StorageException corrupt) when (TaskFailures.Current.TryContain(corrupt))
        {
            // The log has the only copy of the newest rows, so all of it stays.
            return;
        }

        var persisted = machine.Persisted;

        // Entries that are not in the flushed rows stay. A tail stays for absent followers, unless the disk is low.
        var firstOfTail = log.FirstIndexRetaining(options.IsLow ? 0 : options.RetainedLogBytes);
        var kept = Math.Min(persisted.Index + 1, firstOfTail);
        if (kept <= log.FirstIndex || AreRowsStored())
        {
            _keptAnyway = kept;
        }

        Truncate();
        _snapshotIndex = persisted.Index;
        _snapshotAt = time.GetTimestamp();
        options.Measures.SnapshotsTaken.Add();
        var first = Math.Max(_droppedBefore, log.FirstIndex);
        Log.Taken(logger, persisted.Index, persisted.Revision, first, log.LastIndex);
    }

    /// <summary>Whether the next start would find the flushed rows. If not, the log has their only copy.</summary>
    private bool AreRowsStored()
    {
        try
        {
            machine.VerifyPersisted();
            return true;
        }
        catch (StorageException failed)
        {
            options.Measures.Damage = failed.Message;
            Log.Kept(logger, failed.Message);
            return false;
        }
    }

    private void Truncate()
    {
        var first = firstHeld(_keptAnyway);
        if (first > Math.Max(_droppedBefore, log.FirstIndex))
        {
            // The entries may include lists of members, and the last of those must outlive them.
            configurations.BeforeCompaction(log, first - 1);
            log.DropBefore(first);
            _droppedBefore = first;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(
            1231,
            LogLevel.Information,
            "took a snapshot at entry {Index}, revision {Revision}; the log keeps entries {First} to {Last}"
        )]
        public static partial void Taken(ILogger logger, long index, long revision, long first, long last);

        [LoggerMessage(
            1248,
            LogLevel.Error,
            "the Raft log is not truncated, because the rows that were flushed to disk can't be read: {Reason}"
        )]
        public static partial void Kept(ILogger logger, string reason);
    }
}
