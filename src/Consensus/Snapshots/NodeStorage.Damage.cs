using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Snapshots;

// NodeStorage is all that a node stores on disk. This part handles damage that is found while the node runs.
public sealed partial class NodeStorage
{
    /// <summary>Records that the rows are damaged, so that the next start replaces them.</summary>
    /// <returns>The message with which to exit.</returns>
    public string RecordDamage(string reason)
    {
        // A single node can't be rebuilt, so there is nothing to record.
        if (!HasOthers(Configurations))
        {
            return reason;
        }

        try
        {
            var applied = Rows.Applied;
            CommitMarker.Write(applied.Index, applied.Term);
            Folders.RecordDamage(reason);
            var hasWholeLog = Folders.Pointer.Phase == RebuildPhase.DamageRecorded && _log.FirstIndex == 1;
            return hasWholeLog ? Healed(reason, from: "its log") : Healed(reason);
        }
        catch (DiskException failed)
        {
            return $"{reason}; and that could not be noted, so start it with --rebuild: {failed.Message}";
        }
    }

    /// <summary>Announces that the next start heals this damage, and returns the message with which to exit.</summary>
    internal static string Healed(string reason, string from = "the others")
    {
        SelfRestart.NextStartHeals();
        return $"{reason}; the next start rebuilds this node from {from}";
    }

    /// <summary>Checks the small files without which no start succeeds, and writes damaged ones from memory.</summary>
    internal void RewriteDamagedSmallFiles(Action<string> warn)
    {
        Check(() => StorePointer.Read(LocalDisk.Instance, Folders.Data), Folders.RewritePointer);
        Check(() => ConfigurationStore.Open(LocalDisk.Instance, Folders.Data, FailStop.Now), Configurations.Rewrite);

        void Check(Action read, Action rewrite)
        {
            try
            {
                read();
            }
            catch (LogDamageException damaged)
            {
                rewrite();
                warn(damaged.Message);
            }
        }
    }

    private static bool HasOthers(ConfigurationStore configurations) =>
        configurations.Last!.Configuration.Members.Length > 1;
}
