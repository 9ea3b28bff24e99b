using System.Runtime.InteropServices;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// A surviving folder's replica of the leaderless tables. Opening a replica writes to it, so this is a copy.
/// </summary>
internal sealed class SurvivingReplica
{
    private static readonly StorageKeyRange _everything = new(StorageKeys.Of(0, []), StorageKeys.Of(long.MaxValue, []));

    private readonly long[] _handledLosses;

    public SurvivingReplica(SurvivingFolder folder, LocalReplica replica, Ancestry ancestry)
    {
        (Folder, Replica, Tables) = (folder, replica, replica.Tables);
        var metadata = FolderMetadata.Of(replica, folder.Identity?.Node ?? "");
        Fork = metadata is null ? long.MaxValue : ancestry.LastSharedRevision(metadata, hasRunHere: true);
        Gossip = Fork > 0 ? metadata?.GossipState : null;
        _handledLosses = MemoryMarshal.Cast<byte, long>(replica.FindMetadata(MetadataKeys.Losses)).ToArray();

        // A row's checksum is verified only when it is read.
        _ = ReadUntilCorrupt(_everything).Count();
    }

    public SurvivingFolder Folder { get; }

    public LocalReplica Replica { get; }

    /// <summary>Its tables as they were found.</summary>
    public StoredTables Tables { get; }

    /// <summary>The last revision that it shares with the cluster. Later tables belong to another history.</summary>
    public long Fork { get; }

    /// <summary>Its progress of the tombstone sweeps; null if it has none in this cluster.</summary>
    public GossipState? Gossip { get; }

    /// <summary>Why some of its rows can't be read; null if all can.</summary>
    public string? Corruption { get; private set; }

    public static bool ExistsIn(SurvivingFolder folder) =>
        folder.Identity is not { Replica: true }
        && Directory.Exists(Path.Combine(folder.Path, LocalReplica.FolderName));

    /// <summary>Copies a folder's replica without the markers that would make a node quarantine it.</summary>
    /// <param name="isTemporary">Whether the copy is only read, and so may link to the files of another disk.</param>
    public static void Copy(SurvivingFolder folder, string to, bool isTemporary)
    {
        var from = Path.Combine(folder.Path, LocalReplica.FolderName);
        var (source, copy) = (ReplicaFiles.FoldersIn(from), ReplicaFiles.FoldersIn(to));
        var disk = LocalDisk.Instance;
        disk.CreateFolder(to);
        foreach (var (original, target) in new[] { (source.Log, copy.Log), (source.Rows, copy.Rows) })
        {
            if (Directory.Exists(original))
            {
                RecoveryTrial.Copy(original, target, isTemporary);
                disk.SyncFolder(target);
            }
        }

        if (SmallFile.Read(disk, Path.Combine(from, SyncMarker.FileName)) is { } marker)
        {
            SmallFile.Replace(disk, Path.Combine(to, SyncMarker.FileName), marker);
        }
    }

    /// <summary>All readable rows. Those behind a corrupt block are reached from the other end.</summary>
    public IEnumerable<IReadOnlyList<StoredReplicaRow>> ReadPages() =>
        Corruption is null
            ? ReplicaPage.ReadAll(Replica, _everything).Select(static page => page.Rows)
            : ReadUntilCorrupt(_everything).Concat(ReadUntilCorrupt(_everything with { Descending = true }));

    /// <summary>How far reads could trust its rows of a table.</summary>
    public Completeness CompletenessOf(long table) =>
        Corruption is null && table <= Fork ? Tables.States.GetValueOrDefault(table) : Completeness.Incomplete;

    /// <summary>
    /// Whether its rows of a partition would bring back rows that were deleted since, because another replica of that
    /// partition has continued without it. The running cluster rejects such rows too.
    /// </summary>
    public bool IsOutdatedBy(SurvivingReplica other, long partition)
    {
        if (other == this || other.Gossip is not { } newer)
        {
            return false;
        }

        var table = StorageKeys.TableOf(partition);

        // A new replica starts in generation 0, but has only its own recent writes.
        var isNew = Replica.Identity.HasNeverMetPeer && !Tables.States.ContainsValue(Completeness.Complete);
        var hasMissedDeletes = !isNew && newer.MinGeneration > (Gossip?.Generation ?? 0);
        var isAbandoned = newer.Losses.Any(loss =>
            (loss.Table, loss.Node) == (table, Folder.Identity?.Node)
            && loss.Successor != Replica.Origin
            && !_handledLosses.Contains(loss.Id)
        );
        return (hasMissedDeletes || isAbandoned) && other.HasAllOf(partition);
    }

    private bool HasAllOf(long partition)
    {
        var table = StorageKeys.TableOf(partition);
        if (!StorageKeys.IsPlaced(partition))
        {
            return CompletenessOf(table) == Completeness.Complete;
        }

        return Corruption is null
            && table <= Fork
            && Replica.LayoutOf(table) is { } layout
            && TableLayout.Read(layout).Partitions.ElementAtOrDefault(StorageKeys.NumberOf(partition)) is { } owned
            && owned.Owners.Any(disk => disk.Id == Replica.Origin);
    }

    private IEnumerable<IReadOnlyList<StoredReplicaRow>> ReadUntilCorrupt(StorageKeyRange range)
    {
        while (!range.IsEmpty)
        {
            ReplicaPage page;
            try
            {
                page = ReplicaPage.Read(Replica, range);
            }
            catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
            {
                Corruption = damaged.Reason;
                yield break;
            }

            yield return page.Rows;
            range = range.After(page.Range);
        }
    }
}
