using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The record lists the histories from which a cluster was recovered. This part stands in for what releases before
/// 0.4.0 did not record.
/// </content>
internal sealed partial record Ancestry
{
    /// <summary>
    /// The id of a placeholder among the ancestors. Releases before 0.4.0 record no ancestry. So if one of them
    /// recovered H1 as H2, the id H1 is unknown when H2 is recovered as H3. The ancestors of H3 are then H2 and this
    /// placeholder, which matches any unknown id.
    /// </summary>
    private const ulong Unrecorded = ulong.MaxValue;

    /// <summary>
    /// Infers the fork of a folder that release 0.3.0 wrote. That release did not update the folder's history id after
    /// a recovery, so the folder may have run in a later history than it names. But it did store the list of members
    /// with its log index. Each recovery writes a new list, so that index shows which recoveries the folder has seen.
    /// </summary>
    /// <remarks>
    /// For example, two recoveries wrote their lists at the log indexes 200 and 500, and the folder's is at 300. So it
    /// has run after the first recovery but never saw the second, whose fork applies.
    /// </remarks>
    /// <param name="sinceFolder">The ancestors back to the one that the folder names; empty if it names none.</param>
    private long InferForkOfOlderRelease(FolderMetadata metadata, ImmutableArray<Ancestor> sinceFolder, bool hasRunHere)
    {
        // A folder that names no ancestor, and has never run on this node, is of another cluster.
        if (sinceFolder.IsEmpty && !hasRunHere)
        {
            return SharesNothing;
        }

        var possibleHistories = sinceFolder.IsEmpty ? Ancestors : sinceFolder;
        var folderIndex = metadata.GossipState.Members.Configuration;
        var missedRecoveries = possibleHistories.Where(ancestor => ancestor.RecoveryIndex > folderIndex).ToList();
        if (missedRecoveries.Count > 0)
        {
            // The folder left the cluster's path at the oldest recovery that it missed, which comes last.
            return missedRecoveries[^1].Fork;
        }

        // The folder's index is at or after every recovery's. Either the folder has run since the last recovery, or it
        // is from a node of the old cluster whose log had grown beyond that index. Assume the first only for this
        // node's own folder. Any other gets the fork of the last recovery.
        return hasRunHere ? SharesAll : Ancestors[0].Fork;
    }
}
