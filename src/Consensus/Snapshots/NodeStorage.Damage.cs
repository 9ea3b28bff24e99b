using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Snapshots;

// NodeStorage is all that a node stores on disk. This part handles damage that is found while the node runs.
public sealed partial class NodeStorage : ILoggedStore
{
    SegmentedLog ILoggedStore.Log => _log;

    string ILoggedStore.RowsPath => Folders.Current;

    // Rows that a snapshot has replaced may be removed while they are still open.
    bool ILoggedStore.AreRowsDisplaced => Rows.DisplacedFolder == Folders.Current;

    void ILoggedStore.VerifyPersisted() => Rows.VerifyPersisted();

    void ILoggedStore.Flush() => Rows.Flush();

    void ILoggedStore.DropLogThrough(long index)
    {
        // While a snapshot is being installed, the rows do not continue this log.
        var persisted = Rows.Persisted;
        if (persisted.Index >= index && _log.TermAt(persisted.Index) == persisted.Term)
        {
            Rows.VerifyPersisted();
            Configurations.BeforeCompaction(_log, index);
            _log.DropBefore(index + 1);
        }
    }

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
            Folders.State.OnCorruptRows(reason);
            var hasWholeLog = Folders.Pointer.Phase == RebuildPhase.DamageRecorded && _log.FirstIndex == 1;
            return hasWholeLog ? Healed(reason, from: "its log") : Healed(reason);
        }
        catch (DiskException failed)
        {
            return $"{reason}; the corruption could not be recorded on disk, so start the node with --rebuild: "
                + $"{failed.Message}";
        }
    }

    /// <summary>Announces that the next start heals this damage, and returns the message with which to exit.</summary>
    internal static string Healed(string reason, string from = "the other nodes")
    {
        SelfRestart.NextStartHeals();
        return $"{reason}; the next start rebuilds this node from {from}";
    }

    /// <summary>Compares the small files that a start needs with memory, and writes those again that differ.</summary>
    /// <param name="restored">Called with the name of each such file.</param>
    internal void RestoreSmallFiles(Action<string> restored)
    {
        if (_votes.Restore(LocalDisk.Instance, _log.Location.Path))
        {
            restored(Path.Combine(LogFolder.Name, LogFolder.Vote));
        }

        if (Folders.State.RestorePointer())
        {
            restored(StorePointer.FileName);
        }

        if (Configurations.Restore())
        {
            restored(ConfigurationStore.FileName);
        }
    }

    private static bool HasOthers(ConfigurationStore configurations) =>
        configurations.Last!.Configuration.Members.Length > 1;
}
