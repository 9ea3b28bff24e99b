using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class opens this node's replica of the tables without a leader. This part handles a folder that is damaged, or
/// was rolled back to an old copy. Such a folder could return wrong rows, or bring deleted ones back. So the node
/// leaves a marker file in it, and ends. Its next start sets the folder aside (renames it), and creates an empty one,
/// which the other replicas refill.
/// </content>
internal sealed partial class LocalReplicaManager
{
    /// <summary>
    /// The marker file that says the folder's rows were found damaged while in use. Without it, the next start might
    /// open them without an error.
    /// </summary>
    private const string DamagedName = "damaged";

    /// <summary>
    /// The marker file that says the folder was rolled back, so that the next start sets it aside. A damaged folder is
    /// set aside only if the node knows other voters. This one always is, even on a node that is still joining and
    /// knows none.
    /// </summary>
    private const string RolledBackName = "set-back";

    /// <summary>Why the only voter must not start: it has lost a directory that no other node can refill.</summary>
    public static string? FindLossOfOnlyReplica(string data, IReplicaNodes nodes, IStateMachine store)
    {
        var folder = Path.Combine(data, LocalReplica.FolderName);
        var (log, rows) = ReplicaFiles.FoldersIn(folder);
        if (nodes.Current is not { Nodes.Length: 1, LocalIndex: 0 } || Path.Exists(log) || Path.Exists(rows))
        {
            return null;
        }

        // The list also has dropped tables, and after a crash some that only the Raft log defines.
        var served = new ServedTables(data);
        var hadRows =
            served.After(store.Applied.Revision).Count > 0
            || new TableRouter(store).Leaderless.Any(table => served.Has(table.Created));
        return hadRows && served.HasHistory(nodes.HistoryId)
            ? PinnedDirectory.Describe(
                $"{folder} is missing or empty, and had the only replica of the leaderless tables. "
                    + $"To continue without their rows, delete {folder}.made"
            )
            : null;
    }

    /// <summary>
    /// Ends the node, so that its next start sets the folder aside and the others refill a new one. It is also called
    /// when a folder from before a recovery must drop tables, but can't save their rows to files. Setting it aside
    /// keeps those rows.
    /// </summary>
    public void FailAsRolledBack(string why)
    {
        var folder = Path.Combine(options.Data, LocalReplica.FolderName);
        // The lock keeps the folder from being opened while the marker is written.
        lock (_openingGate)
        {
            SmallFile.Replace(LocalDisk.Instance, Path.Combine(folder, RolledBackName), "set back\n"u8);
        }

        SelfRestart.NextStartHeals();
        options.Stop(
            StorageFaults.ExitCodeOf(StorageFault.Corrupt),
            $"{folder} {why}. Start the node again: it then quarantines the directory, and refills a new one from the "
                + "other replicas"
        );
        // If Stop returns before the process has ended, the caller must not continue with this folder.
        throw new InvalidDataException($"{folder} {why}");
    }

    /// <summary>
    /// Renames a folder, so that the node never opens it again. The name says "damaged" whatever the reason, even for a
    /// folder that <c>FolderMerge</c> has merged back.
    /// </summary>
    /// <returns>Its new path, for messages.</returns>
    public string SetAside(string folder)
    {
        var name = $"{LocalReplica.FolderName}.damaged-{time.GetUtcNow().ToUnixTimeMilliseconds()}";
        DirectoryEntries.RetryWhileInUse(() => Directory.Move(folder, Path.Combine(options.Data, name)));
        return PinnedDirectory.Describe(Path.Combine(options.Data, name));
    }

    /// <summary>
    /// Opens the folder. A damaged one is set aside if other nodes have the rows, and the replica starts empty.
    /// </summary>
    private LocalReplica OpenFolder()
    {
        var folder = Path.Combine(options.Data, LocalReplica.FolderName);
        if (File.Exists(Path.Combine(folder, RolledBackName)))
        {
            return SetAsideAndRecreate(
                folder,
                "it was rolled back. If it has rows that no other node has, rename it to "
                    + $"{FolderMerge.FolderName}, which also brings back its rows that were deleted since"
            );
        }

        try
        {
            if (File.Exists(Path.Combine(folder, DamagedName)))
            {
                // Handled below, like damage that the opening finds.
                throw new StorageException(
                    folder,
                    StorageFault.Corrupt,
                    "its rows were found to be corrupt while in use"
                );
            }

            return LocalReplica.Open(options.Data, Fail, environment: options.Environment, node: options.Node);
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt && nodes.Current.Nodes.Length > 1)
        {
            // There are other voters to refill the replica. A single node fails instead, because it has the only rows.
            return SetAsideAndRecreate(folder, damaged.Message);
        }
    }

    private LocalReplica SetAsideAndRecreate(string folder, string reason)
    {
        var aside = SetAside(folder);
        LogSetAside(logger, reason, aside);
        return LocalReplica.Open(options.Data, Fail, environment: options.Environment, node: options.Node);
    }

    /// <summary>
    /// Ends the process after a storage failure. It first marks a corrupt folder, so that the next start sets it aside.
    /// </summary>
    private void Fail(StorageException failed)
    {
        // The mark would keep a single node from starting after its file was put back.
        if (failed.Fault == StorageFault.Corrupt && nodes.Current.Nodes.Length != 1)
        {
            SmallFile.Replace(
                LocalDisk.Instance,
                Path.Combine(options.Data, LocalReplica.FolderName, DamagedName),
                "damaged\n"u8
            );
            if (nodes.Current.Nodes.Length > 1)
            {
                FailStop.Now(ExitCode.Corrupt, NodeStorage.Healed(failed.Message));
            }
        }

        FailStop.Now(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
    }

    [LoggerMessage(
        1915,
        LogLevel.Warning,
        "this node's directory of the leaderless tables is a copy of the directory of {Node}. It keeps the rows, and "
            + "does not count toward read quorums until it has been refilled from the other replicas"
    )]
    private static partial void LogCopied(ILogger logger, string node);

    [LoggerMessage(
        1911,
        LogLevel.Warning,
        "this node's replica of the leaderless tables was reset, and will be refilled from the other replicas: "
            + "{Reason}; the old directory is now {Aside}"
    )]
    private static partial void LogSetAside(ILogger logger, string reason, string aside);
}
