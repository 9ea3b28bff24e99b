namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class checks that this node's replica folder is the one that the cluster knows. This part is the first step for
/// a folder from before a recovery. It finds the fork: the last revision that the folder shares with the cluster.
/// FolderGuard.History.cs then drops the tables that were created later. A table's id is the revision that created it,
/// so a new table could otherwise get the same id, and show their rows.
/// <para>
/// Each recovery or restore starts a new history of the cluster, and <c>nodes.HistoryId</c> is the current one's id. A
/// recovery records the former histories with their forks: the ancestry. For example, history H1 is recovered as H2 on
/// n1, at revision 100. Then n2 rejoins with a folder of H1, gets the ancestry in a frame (message) from n1, and finds
/// the fork 100 in it.
/// </para>
/// Earlier/FolderGuard.Earlier.cs decides if there is no ancestry, or the history id is unreliable.
/// </content>
internal sealed partial class FolderGuard
{
    /// <summary>The fork of a folder that keeps all its tables.</summary>
    private const long SharesAll = long.MaxValue;

    /// <summary>The fork of a folder that keeps none of its tables.</summary>
    private const long SharesNothing = 0;

    /// <summary>Frames arrive concurrently, and only one at a time may save the ancestry to disk.</summary>
    private readonly Lock _ancestryGate = new();

    /// <summary>The ancestry on this node's disk. It may be that of a former history.</summary>
    private volatile Ancestry? _ancestry = Ancestry.Load(options.Data);

    /// <summary>Whether the cluster was ever recovered or restored. Its first epoch is 1.</summary>
    private bool WasRecovered => options.Epoch > 1;

    /// <summary>
    /// The histories from which the cluster's current one was recovered; null while this node does not know them.
    /// </summary>
    private Ancestry? Ancestry => _ancestry is { } known && known.History == nodes.HistoryId ? known : null;

    /// <summary>
    /// Finds the fork for <c>FolderMerge</c>, which merges the rows of an old folder back into the cluster at an
    /// operator's request. Only the tables up to the fork are merged, and none if the fork is unknown.
    /// </summary>
    public long LastSharedRevision(LocalReplica aside)
    {
        if (FolderMetadata.Of(aside, options.Node) is not { } metadata)
        {
            return SharesNothing;
        }

        return FindFork(metadata, hasRunHere: local.HasServed(aside)) ?? SharesNothing;
    }

    /// <summary>Finds the fork: the last revision that a folder shares with the cluster.</summary>
    /// <param name="hasRunHere">
    /// Whether the folder was used on this node, and not copied here. It matters only if its history id is unreliable.
    /// </param>
    /// <returns>Null while the fork is unknown.</returns>
    private long? FindFork(FolderMetadata metadata, bool hasRunHere)
    {
        if (metadata.History == nodes.HistoryId)
        {
            return SharesAll;
        }

        if (Ancestry is { } ancestry)
        {
            return ancestry.LastSharedRevision(metadata, hasRunHere);
        }

        return WasRecovered ? FindForkWithoutAncestry() : FindForkIfNeverRecovered(metadata, hasRunHere);
    }

    /// <summary>
    /// Takes the ancestry from a frame's sender if the cluster was recovered and this node lacks it, or records that
    /// the sender has none.
    /// </summary>
    private void LearnAncestry(FrameSender sender)
    {
        if (!WasRecovered || Ancestry is not null)
        {
            return;
        }

        if (sender.Ancestry is { } received)
        {
            lock (_ancestryGate)
            {
                local.SaveAncestry(received);
                _ancestry = received;
            }
        }
        else
        {
            _nodesWithoutAncestry[sender.Node] = true;
        }
    }

    /// <summary>
    /// The cluster was never recovered, yet the folder names another history. So it is normally another cluster's, and
    /// keeps no table. The exception is this node's own folder with an unreliable history id, which keeps all.
    /// </summary>
    /// <returns>Null while this node does not know the id of its own history yet.</returns>
    private long? FindForkIfNeverRecovered(FolderMetadata metadata, bool hasRunHere)
    {
        // A node with an empty Raft log uses the cluster id as its history id, until the log brings the real one.
        // Deciding before that could drop the tables of a valid folder. The real id has certainly arrived if it differs
        // from the cluster id, or if the log has already brought a table without a leader.
        if (IsOwnFolderOfOlderRelease(metadata, hasRunHere))
        {
            var hasLogBroughtTable = tables.Leaderless.Count > 0;
            return hasLogBroughtTable ? SharesAll : null;
        }

        var isHistoryIdFinal = nodes.HistoryId != options.ClusterId || tables.Leaderless.Count > 0;
        return isHistoryIdFinal ? SharesNothing : null;
    }
}
