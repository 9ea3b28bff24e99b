using System.Collections.Immutable;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The chain of histories from which a cluster was recovered. A history is the cluster's log during one epoch: each
/// recovery starts a new one, with a new id. A replica's folder identifies a table by the revision that created it, and
/// a recovered cluster reuses revisions. So a table in a folder from an earlier history belongs to this cluster only if
/// it was created no later than the fork: the last revision that both histories share.
/// </summary>
/// <remarks>
/// For example, a cluster is recovered from a node that had reached revision 100. Another node's folder has tables that
/// were created at revisions 80 and 110. The first is still the cluster's. The second must be dropped, because the
/// recovered cluster may create another table at revision 110.
/// <para>
/// A recovery builds the ancestry with <c>Of</c> and <c>ForkedAt</c>, and replicas pass it on in their messages.
/// <c>FolderGuard</c> then calls <c>LastSharedRevision</c> for a folder from an earlier history.
/// </para>
/// </remarks>
/// <param name="History">The history whose ancestors these are.</param>
/// <param name="Ancestors">The newest first. A restored cluster has none, since its rows come from the backup.</param>
internal sealed partial record Ancestry(ulong History, ImmutableArray<Ancestor> Ancestors)
{
    private const string FileName = LocalReplica.FolderName + ".history";

    /// <summary>The limit of ancestors, because every frame between replicas carries them.</summary>
    private const int MaxAncestors = 8;

    // The forks of a folder that keeps all of its tables, and of one that keeps none.
    private const long SharesAll = long.MaxValue;
    private const long SharesNothing = 0;

    /// <summary>
    /// Finds a folder's fork: the last revision that it has in common with this history. That is
    /// <see cref="SharesNothing"/> for a foreign folder, and <see cref="SharesAll"/> for a current one.
    /// </summary>
    /// <param name="metadata">The folder's metadata, with the id of the history in which it last ran.</param>
    /// <param name="hasRunHere">
    /// Whether the folder was used on this node, and not copied here. It matters only if its history id is unreliable.
    /// </param>
    public long LastSharedRevision(FolderMetadata metadata, bool hasRunHere)
    {
        if (metadata.History == History)
        {
            return SharesAll;
        }

        var sinceFolder = AncestorsBackTo(metadata.History);
        if (!metadata.IsHistoryReliable)
        {
            return InferForkOfOlderRelease(metadata, sinceFolder, hasRunHere);
        }

        // A folder that names no ancestor is of another cluster, or from before a restore.
        return sinceFolder.IsEmpty ? SharesNothing : sinceFolder[^1].Fork;
    }

    /// <summary>
    /// Builds the ancestry for a recovery, which continues a parent history as a new one. For example, if H2 was
    /// recovered from H1, and is now recovered as H3, the ancestors of H3 are H2 and H1.
    /// </summary>
    /// <param name="index">The log index of the new history's first list of members.</param>
    /// <param name="parentEpoch">The parent's epoch, which is 1 if it was never recovered itself.</param>
    /// <param name="earlier">
    /// The ancestry that the data folder had before this recovery; null for none. It may be outdated, if a later
    /// recovery has recorded none.
    /// </param>
    public static Ancestry Of(ulong history, ulong parent, long index, int parentEpoch, Ancestry? earlier)
    {
        // The fork is known only once the recovery has applied the rest of the log. Until then SharesAll is a
        // placeholder, which ForkedAt lowers to the real revision.
        List<Ancestor> ancestors = [new Ancestor(parent, Fork: SharesAll, RecoveryIndex: index)];

        // If the parent was itself recovered and its ancestry is unknown, one entry represents all its ancestors. Their
        // log indexes are unknown too, so it gets 0, and no folder seems to have missed that recovery.
        var wasParentRecovered = parentEpoch > 1;
        var isAncestryOfParentKnown = earlier?.History == parent;
        if (wasParentRecovered && !isAncestryOfParentKnown)
        {
            ancestors.Add(new Ancestor(Unrecorded, Fork: SharesAll, RecoveryIndex: 0));
        }

        ancestors.AddRange(earlier?.Ancestors ?? []);
        return new Ancestry(history, [.. ancestors.Take(MaxAncestors)]);
    }

    /// <summary>
    /// Sets the fork of a recovery. That also caps the earlier forks: a cluster that was recovered at revision 100
    /// shares nothing after 100 with any ancestor.
    /// </summary>
    public Ancestry ForkedAt(long revision) =>
        this with
        {
            Ancestors = [.. Ancestors.Select(ancestor => ancestor with { Fork = Math.Min(ancestor.Fork, revision) })],
        };

    /// <summary>Reads the ancestry in a data folder; null when it has none.</summary>
    public static Ancestry? Load(string dataFolder)
    {
        var path = Path.Combine(dataFolder, FileName);
        try
        {
            var reader = SpanReader.OfUntrusted(File.ReadAllBytes(path));
            return Read(ref reader);
        }
        catch (Exception missing) when (missing is FileNotFoundException or InvalidDataException)
        {
            // It is missing or damaged. The other nodes send theirs in every frame.
            return null;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw new StorageException(dataFolder, StorageFault.Disk, failed.Message, failed);
        }
    }

    /// <summary>Replaces the ancestry in a data folder.</summary>
    public void Save(string dataFolder)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        Write(writer);
        SmallFile.Replace(LocalDisk.Instance, Path.Combine(dataFolder, FileName), bytes.ToArray());
    }

    /// <summary>Encodes the ancestry, as docs/internals/formats/copies.md describes.</summary>
    public void Write(BinaryWriter writer)
    {
        writer.Write(History);
        writer.Write((byte)Ancestors.Length);
        foreach (var (history, fork, recoveryIndex) in Ancestors)
        {
            writer.Write(history);
            writer.Write(fork);
            writer.Write(recoveryIndex);
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static Ancestry Read(ref SpanReader reader)
    {
        var history = reader.U64();
        var ancestors = ImmutableArray.CreateBuilder<Ancestor>(reader.U8());
        while (ancestors.Count < ancestors.Capacity)
        {
            ancestors.Add(new Ancestor(reader.U64(), reader.I64(), reader.I64()));
        }

        return new Ancestry(history, ancestors.MoveToImmutable());
    }

    /// <summary>
    /// The ancestors from the newest back to the given history, which comes last; empty if it is no ancestor. An
    /// unknown id counts as the <see cref="Unrecorded"/> ancestor, if there is one.
    /// </summary>
    private ImmutableArray<Ancestor> AncestorsBackTo(ulong history)
    {
        var at = IndexOf(history);
        if (at < 0)
        {
            at = IndexOf(Unrecorded);
        }

        return at < 0 ? [] : Ancestors[..(at + 1)];
    }

    private int IndexOf(ulong history) => Ancestors.Select(ancestor => ancestor.History).ToList().IndexOf(history);
}

/// <summary>A history from which a cluster was recovered.</summary>
/// <param name="Fork">The last revision that the cluster shares with it.</param>
/// <param name="RecoveryIndex">
/// The log index at which the recovery that ended it wrote a new list of members (configuration).
/// </param>
internal readonly record struct Ancestor(ulong History, long Fork, long RecoveryIndex);
