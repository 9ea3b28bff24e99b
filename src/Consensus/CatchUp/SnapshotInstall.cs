using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Replaces the rows with a received snapshot while the node runs. The switch is the replacement of one pointer file. A
/// crash before it leaves the old rows in use; after it, the next start finishes the remaining steps.
/// </summary>
internal sealed partial class SnapshotInstall(
    StoreFolders folders,
    IStateMachine machine,
    IRaftLog log,
    CommitProgress progress,
    ProgressGate revisions,
    ApplyLoop applying,
    ConfigurationStore configurations,
    RaftNode raft,
    Action<int, string> stop,
    ILogger logger
)
{
    /// <summary>
    /// Whether this node has already applied this position, or has its entry in the log, and so needs no snapshot.
    /// </summary>
    public bool Has(LogPosition position) =>
        machine.Applied.Index >= position.Index || log.TermAt(position.Index) == position.Term;

    /// <summary>Verifies and installs the snapshot.</summary>
    /// <returns>Why the snapshot can't be installed; null when this node has reached its position.</returns>
    public async Task<string?> RunAsync(IncomingSnapshot incoming)
    {
        var position = incoming.Manifest.Position;
        if (await OwnThread.RunAsync(() => FindDefect(incoming)) is { } defect)
        {
            return defect;
        }

        using var pause = await applying.PauseAsync();
        try
        {
            // The node may have caught up from the log while the snapshot was received and verified.
            if (Has(new LogPosition(position.Index, position.Term)))
            {
                folders.DiscardIncoming();
                return null;
            }

            // Store the configuration first. It is committed, so a node can safely use it even before it has the rows.
            configurations.StoreCommitted(incoming.Manifest.Configuration);
            // Switch to the new rows. The old folder is deleted when its last reader has released it.
            var before = folders.Current;
            folders.SwitchToReceived();
            var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            machine.SwitchTo(folders.Current, released.SetResult);
            // Restart the log at the snapshot, and publish the new position, while no entry can be appended.
            using (await raft.HoldAppendsAsync())
            {
                // Keep a log that has received the snapshot's last entry meanwhile, with the entries after it.
                if (folders.Pointer.IsLogBehind(log))
                {
                    await log.ResetAsync(position.Index, position.Term);
                }

                configurations.DropCancelled(log, position.Term);

                // Mark the index as committed and applied, and release the reads that wait for the revision.
                progress.Install(position.Index);
                revisions.Advance(position.Revision);
            }

            // Make Raft use the snapshot's list of members.
            await raft.AdoptNewestConfiguration();

            // Wait for the deletion only if no reader still uses the old rows. Otherwise it finishes in the background.
            var removal = RemoveAsync(before, released.Task);
            if (released.Task.IsCompleted)
            {
                await removal;
            }

            Log.Installed(logger, position.Index, position.Revision);
            return null;
        }
        catch (Exception failed) when (failed is StorageException or DiskException or ExpectationException)
        {
            // The pointer may already name the new rows. Only a restart from the disk gives a known state.
            var code = failed switch
            {
                StorageException store => StorageFaults.ExitCodeOf(store.Fault),
                DiskException => LogFaults.CodeOf(failed),
                _ => ExitCode.Internal,
            };
            stop(code, $"installing a snapshot failed: {failed.Message}");
            throw;
        }
    }

    private async Task RemoveAsync(string folder, Task released)
    {
        try
        {
            await folders.RemoveWhenReleasedAsync(folder, released);
        }
        catch (DiskException failure)
        {
            // The old rows only occupy disk space until the next start.
            Log.OldRowsLeft(logger, folder, failure.Message);
        }
    }

    /// <summary>
    /// Has RocksDB verify the whole snapshot before it is used, and returns the error or null. A block that was
    /// corrupted on the sender's disk or on this one would otherwise be found long after the intact rows are gone.
    /// </summary>
    private static string? FindDefect(IncomingSnapshot incoming)
    {
        try
        {
            var found = RowStore.Verify(incoming.Folder);
            return found == incoming.Manifest.Position
                ? null
                : $"its data is at entry {found.Index} with state hash {found.StateHash}, but its manifest specifies "
                    + $"entry {incoming.Manifest.Position.Index} with {incoming.Manifest.Position.StateHash}";
        }
        catch (StorageException invalid) when (invalid.Fault is StorageFault.Corrupt or StorageFault.NewerFormat)
        {
            return invalid.Message;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(
            1221,
            LogLevel.Information,
            "installed a snapshot; this node is now at entry {Index}, revision {Revision}"
        )]
        public static partial void Installed(ILogger logger, long index, long revision);

        [LoggerMessage(
            1222,
            LogLevel.Warning,
            "could not remove the old data in {Folder} after installing a snapshot; it stays until the next start: "
                + "{Why}"
        )]
        public static partial void OldRowsLeft(ILogger logger, string folder, string why);
    }
}
