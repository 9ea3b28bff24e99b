namespace RaftCluster.Node.Consensus.Voting;

/// <summary>
/// The order in which the voters campaign when the leader is gone. Higher priorities come first. Equal ones follow the
/// last leader, going round the list. That leader comes after them all, and only priority 0 comes later still.
/// </summary>
internal static class CampaignOrder
{
    /// <summary>
    /// A node's rank: how many voters campaign before it. With the voters a, b, c of equal priority and the leader b, c
    /// has rank 0, a 1, and b 2.
    /// </summary>
    public static int RankOf(string node, string? leader, string[] voters, Func<string, int>? priorityOf = null)
    {
        var own = PlaceOf(node);
        var rank = 0;
        foreach (var voter in voters)
        {
            rank += PlaceOf(voter).CompareTo(own) < 0 ? 1 : 0;
        }

        return rank;

        (bool, bool, int, int) PlaceOf(string voter)
        {
            var priority = priorityOf?.Invoke(voter) ?? ConfiguredMember.DefaultPriority;
            var afterLeader = Array.IndexOf(voters, voter) - Array.IndexOf(voters, leader) - 1;
            return (priority == 0, voter == leader, -priority, (afterLeader + voters.Length) % voters.Length);
        }
    }
}
