using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// What the finished comparisons prove about this node's replica of the tables that all voters store: its
/// <see cref="Completeness"/>, and whether the voters may change. AntiEntropy.cs schedules the comparisons. A table is
/// identified by the revision that created it, and <c>members</c> are the voters, among which a learner has the
/// <c>LocalIndex</c> -1.
/// </content>
internal sealed partial class AntiEntropy
{
    /// <summary>
    /// Whether this replica has compared itself with a majority under the current members, and so has every write that
    /// was acknowledged before they changed. A learner needs that before it gets a vote.
    /// </summary>
    public bool IsCaughtUp(ReplicaNodes members)
    {
        // A voter is itself part of the majority.
        var othersNeeded = members.Majority - (members.LocalIndex < 0 ? 0 : 1);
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
        var otherVoters = members.Nodes.Length - 1;
        return services.Tables.FullyReplicated.All(table =>
            CountCompared(members, table.Created, HasSentAllRows) > otherVoters / 2
        );

        // In a one-way comparison, the other replica rejected the rows that it was sent.
        bool HasSentAllRows(FinishedComparison finished) => finished.StartedAt >= since && !finished.Result.IsOneWay;
    }

    /// <summary>Updates the completeness of this node's replica of a table from the finished comparisons.</summary>
    public async Task UpdateCompletenessAsync(long table)
    {
        var replica = services.Local.Open();
        if (replica.Tables.States.TryGetValue(table, out var before) && ComputeCompleteness(table, before) != before)
        {
            // Compute it again on the replica's writer, because the stored value may change until then.
            await replica
                .ChangeTablesAsync(tables =>
                    tables.States.TryGetValue(table, out var now)
                        ? tables.With(table, ComputeCompleteness(table, now))
                        : tables
                )
                .ConfigureAwait(false);
            if (before == Completeness.Incomplete)
            {
                Log.Filled(logger, table);
            }
        }
    }

    /// <summary>
    /// Computes a table's completeness from its current one, and from how many complete replicas this one has been
    /// compared with. An incomplete replica may have lost writes. A newcomer has lost none, but received none as a
    /// learner.
    /// </summary>
    private Completeness ComputeCompleteness(long table, Completeness current)
    {
        // The table has continued without this disk, whose rows are about to be set aside.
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
        if (members.LocalIndex < 0)
        {
            // Learners receive no writes, so they are at best newcomers.
            var isFilled = current != Completeness.Incomplete || completeReplicas >= members.Majority;
            return isFilled ? Completeness.Newcomer : current;
        }

        // A newcomer has lost nothing, so it counts itself toward a majority.
        var neededByNewcomer = members.Majority - 1;

        // A write that a majority acknowledged is missing on at most (voters - majority) of the others, so one more has
        // it. With 3 voters that takes both others, and with 5 it takes 3.
        var neededByIncomplete = members.Nodes.Length - members.Majority + 1;
        return current switch
        {
            Completeness.Newcomer when completeReplicas >= neededByNewcomer => Completeness.Complete,
            Completeness.Incomplete when completeReplicas >= neededByIncomplete => Completeness.Complete,
            _ => current,
        };
    }

    /// <summary>
    /// Counts the other voters with which this disk has compared a table under the current members, with a result that
    /// satisfies <paramref name="counts"/>.
    /// </summary>
    private int CountCompared(ReplicaNodes members, long table, Func<FinishedComparison, bool> counts) =>
        members.Others.Count(node =>
            _finished.TryGetValue((node, table), out var finished)
            && finished.SetVersion == members.Configuration
            && finished.Disk == services.Local.Open().Origin
            && counts(finished)
        );
}
