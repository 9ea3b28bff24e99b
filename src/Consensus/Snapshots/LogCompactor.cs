using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Keeps the log from growing for ever. When the log has grown enough, or enough time has passed, it flushes the rows
/// to disk, which is this node's snapshot, and drops the log before them. While the disk is low, it does so as soon as
/// that frees a segment. Between snapshots it records how far the log is committed.
/// </summary>
internal sealed partial class LogCompactor(
    IStateMachine machine, IRaftLog log, CommitNote commitNote, ConfigurationStore configurations, SnapshotShelf shelf,
    ConsensusOptions options, Action<int, string> stop, TimeProvider time, ILogger logger)
    : IAsyncDisposable
{
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;
    private long _index = machine.Persisted.Index;
    private long _at = time.GetTimestamp();

    /// <summary>Starts the background task.</summary>
    public void Start() =>
        _running = BackgroundTasks.RunAsync("log compaction", OnFailure.EndNode, _ => RunAsync(), _stopping.Token);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _stopping.Dispose();
    }

    private async Task RunAsync()
    {
        using var timer = new PeriodicTimer(_look, time);
        try
        {
            while (await timer.WaitForNextTickAsync(_stopping.Token).ConfigureAwait(false))
            {
                var applied = machine.Applied;
                commitNote.Write(applied.Index, applied.Term);
                if (IsDue())
                {
                    // RocksDB flushes its memory, which may take a while. Writes continue meanwhile.
                    await Task.Run(TakeSnapshot, CancellationToken.None).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The node is stopping.
        }
        catch (StorageException failed)
        {
            stop(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
        }
    }

    private bool IsDue()
    {
        var news = machine.Applied.Index > _index;
        return news && (GivesRoom() || log.BytesFrom(_index + 1) >= options.SnapshotBytes || time.GetElapsedTime(_at) >= options.SnapshotInterval);
    }

    /// <summary>
    /// Whether the disk is low and compaction would free space: a segment can be dropped, and the disk can take the
    /// rows that must be flushed first.
    /// </summary>
    private bool GivesRoom() =>
        options.Room?.Invoke() is { IsLow: true } room
        && log.FirstKeeping(0) > log.FirstIndex
        && room.Free > log.BytesFrom(_index + 1);

    private void TakeSnapshot()
    {
        machine.Flush();
        var persisted = machine.Persisted;
        var keeping = log.FirstKeeping(options.IsLow ? 0 : options.KeptLogBytes);
        var cut = Math.Min(persisted.Index + 1, Math.Min(keeping, (shelf.Lowest ?? long.MaxValue - 1) + 1));
        var before = log.FirstIndex;
        if (cut > before)
        {
            configurations.BeforeCut(log, cut - 1);
            log.DropBefore(cut);
        }

        _index = persisted.Index;
_at = time.GetTimestamp();
        options.Measures.SnapshotsTaken.Add();
        Log.Taken(logger, persisted.Index, persisted.Revision, Math.Max(cut, before), log.LastIndex);
    }

    private static partial class Log
    {
        [LoggerMessage(1231, LogLevel.Information, "took a snapshot at entry {Index}, revision {Revision}; the log keeps entries {First} to {Last}")]
        public static partial void Taken(ILogger logger, long index, long revision, long first, long last);
    }
}
