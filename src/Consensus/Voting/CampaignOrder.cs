namespace RaftCluster.Node.Consensus.Voting;

/// <summary>
/// The order in which the voters campaign when the leader is gone. They take turns, so that they don't split the votes.
/// Every node computes the order by itself, from the list of voters, their priorities and the last leader.
/// </summary>
internal static class CampaignOrder
{
    /// <summary>
    /// A node's rank: how many voters campaign before it. With the voters a, b, c of equal priority and the leader b, c
    /// has rank 0, a 1, and b 2.
    /// </summary>
    public static int RankOf(string node, string? leader, string[] voters, Func<string, int>? priorityOf = null)
    {
        var own = SortKeyOf(node);
        var rank = 0;
        foreach (var voter in voters)
        {
            rank += SortKeyOf(voter).CompareTo(own) < 0 ? 1 : 0;
        }

        return rank;

        // The lowest key campaigns first, and false sorts before true. So voters of priority 0 come last, and the last
        // leader just before them. The others go by descending priority. Equal ones go in the order of the list,
        // starting after the last leader and wrapping around.
        (bool HasPriorityZero, bool WasLeader, int NegatedPriority, int PlacesAfterLeader) SortKeyOf(string voter)
        {
            var priority = priorityOf?.Invoke(voter) ?? ConfiguredMember.DefaultPriority;

            // Without a known leader its index is -1, so the list is taken from its start.
            var afterLeader = Array.IndexOf(voters, voter) - Array.IndexOf(voters, leader) - 1;
            return (priority == 0, voter == leader, -priority, (afterLeader + voters.Length) % voters.Length);
        }
    }
}
