using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class compares this node's replica with the others, and copies the rows that differ. This part is the step after
/// a comparison, for the tables that all voters store. It concludes which writes this replica is certain to have. A
/// replica that counted for reads too early, as after the loss of its disk, could hide an acknowledged write. The
/// conclusion decides whether the voters may change, and the replica's <see cref="Completeness"/>:
/// <list type="bullet">
/// <item>Incomplete: it may have lost writes that it acknowledged, and counts for no read.</item>
/// <item>Newcomer: it has lost none, but received none while it was a learner. It counts in majority reads.</item>
/// <item>Complete: it counts for every read.</item>
/// </list>
/// <c>LastComparison</c> returns the last finished comparison with a node, whose <c>Result.Completeness</c> is that of
/// the other replica. In <c>members</c>, <c>Nodes</c> are the voters, and <c>LocalIndex</c> is -1 if this node is a
/// learner. A table's id is the revision that created it.
/// </content>
internal sealed partial class AntiEntropy
{
    /// <summary>
    /// Whether this replica has compared itself with a majority under the current members, and so has every write that
    /// was acknowledged before they changed. Before the voters change, the leader requires this of a majority of those
    /// that stay, and of a learner that gets a vote.
    /// </summary>
    public bool IsCaughtUp(ReplicaNodes members)
    {
        // A voter is itself part of the majority. Neither this replica nor the others may be incomplete.
        var isVoter = members.LocalIndex >= 0;
        var othersNeeded = isVoter ? members.Majority - 1 : members.Majority;
        return services.Tables.FullyReplicated.All(table =>
            services.Local.Open().Tables.CompletenessOf(table.Created) != Completeness.Incomplete
            && CountCompared(members, table.Created, WasWithUsableReplica) >= othersNeeded
        );

        static bool WasWithUsableReplica(FinishedComparison finished) =>
            finished.Result.Completeness != Completeness.Incomplete;
    }

    /// <summary>
    /// Whether a majority of the other voters have everything that this replica had at the timestamp
    /// <paramref name="since"/>. A voter needs that before it loses its vote.
    /// </summary>
    public bool HasDelivered(ReplicaNodes members, long since)
    {
        // The others are the voters after the change. If one of five loses its vote, three of the four need its rows.
        var otherVoters = members.Nodes.Length - 1;
        var majorityOfOthers = (otherVoters / 2) + 1;
        return services.Tables.FullyReplicated.All(table =>
            CountCompared(members, table.Created, HasSentAllRows) >= majorityOfOthers
        );

        // In a one-way comparison, the other replica rejected the rows that it was sent.
        bool HasSentAllRows(FinishedComparison finished) => finished.StartedAt >= since && !finished.Result.IsOneWay;
    }

    /// <summary>
    /// Updates the completeness of this node's replica of a table. <c>CompareAsync</c> calls this after a comparison,
    /// and <c>ReplicaMaintenance</c> after a change of the tables or the members.
    /// </summary>
    public async Task UpdateCompletenessAsync(long table)
    {
        var replica = services.Local.Open();

        // States has the completeness of each stored table. Most calls change nothing, and so write nothing.
        if (replica.Tables.States.TryGetValue(table, out var before) && ComputeCompleteness(table, before) != before)
        {
            // Compute it again on the replica's writer, because the stored value may change until then.
            await replica.ChangeTablesAsync(tables =>
                tables.States.TryGetValue(table, out var now)
                    ? tables.With(table, ComputeCompleteness(table, now))
                    : tables
            );
            if (before == Completeness.Incomplete)
            {
                Log.Filled(logger, table);
            }
        }
    }

    /// <summary>
    /// Computes a table's completeness from its current one, and from how many complete replicas this one has been
    /// compared with.
    /// </summary>
    private Completeness ComputeCompleteness(long table, Completeness current)
    {
        // The table has continued without this disk, whose rows are about to be removed. So comparisons prove nothing.
        if (services.Abandoned.Blocks(table))
        {
            return current;
        }

        var members = services.Gossip.Membership;
        var completeReplicas = CountCompared(
            members,
            table,
            finished => finished.Result.Completeness == Completeness.Complete
        );
        var isLearner = members.LocalIndex < 0;
        if (isLearner)
        {
            // Learners receive no writes, so even a complete one becomes a newcomer. An incomplete one does once it has
            // the rows of a majority.
            var isFilled = current != Completeness.Incomplete || completeReplicas >= members.Majority;
            return isFilled ? Completeness.Newcomer : current;
        }

        // A newcomer has lost nothing, so it counts itself toward a majority.
        var neededByNewcomer = members.Majority - 1;

        // An incomplete replica must get back each write that it acknowledged and then lost. Take the voters A to E,
        // and a write that A, B and C stored before A lost it. D and E may both lack it, so comparing with 2 others is
        // not enough. Any 3 include B or C. With 3 voters, A needs both others.
        var mayLackWrite = members.Nodes.Length - members.Majority;
        var neededByIncomplete = mayLackWrite + 1;
        return current switch
        {
            Completeness.Newcomer when completeReplicas >= neededByNewcomer => Completeness.Complete,
            Completeness.Incomplete when completeReplicas >= neededByIncomplete => Completeness.Complete,
            _ => current,
        };
    }

    /// <summary>
    /// Counts the other voters whose last comparison of a table with this node is still valid, and satisfies
    /// <paramref name="counts"/>.
    /// </summary>
    private int CountCompared(ReplicaNodes members, long table, Func<FinishedComparison, bool> counts) =>
        members.Others.Count(node =>
            LastComparison(node, table) is { } finished && IsStillValid(finished, members) && counts(finished)
        );

    /// <summary>
    /// Whether a comparison ran under the current members, and on this node's current disk (whose id is <c>Origin</c>).
    /// One under other members may have missed later writes, and the rows that an earlier disk fetched are gone.
    /// </summary>
    private bool IsStillValid(FinishedComparison finished, ReplicaNodes members) =>
        finished.ReplicaSetVersion == members.Configuration && finished.Disk == services.Local.Open().Origin;
}
