namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>What a node has on its disk when a run begins.</summary>
internal sealed class StartState
{
    public long Term { get; private set; }

    /// <summary>Whom it voted for in its term.</summary>
    public int? Vote { get; private set; }

    /// <summary>The terms of its entries.</summary>
    public List<long> Log { get; private set; } = [];

    /// <summary>Whether its folder is empty.</summary>
    public bool IsNew => Term == 0;

    /// <summary>
    /// Draws states that Raft can reach: those of a new cluster, or what elections that were won or lost have left.
    /// Entries that were committed on the way go into the history.
    /// </summary>
    public static StartState[] Draw(int nodes, Random random, History history)
    {
        StartState[] states = [.. Enumerable.Range(0, nodes).Select(_ => new StartState())];
        for (var (election, elections) = (0, random.Next(8)); election < elections; election++)
        {
            // The first election reaches all, so that every node has left its empty folder behind.
            bool Reaches() => election == 0 || random.Next(3) > 0;
            var (candidate, leader) = states.Index().ElementAt(random.Next(nodes));
            var term = leader.Term + (election == 0 ? 1 : random.Next(1, 4));
            var votes = states
                .Where(state => state == leader || Reaches())
                .Count(state => state.Grant(candidate, leader, term));
            if (votes <= nodes / 2)
            {
                continue;
            }

            leader.Log.AddRange(Enumerable.Repeat(term, random.Next(1, 4)));
            var followers = states.Where(state => state == leader || (state.Term <= term && Reaches())).ToList();
            followers.ForEach(follower => follower.Follow(leader));
            foreach (var (at, entry) in followers.Count > nodes / 2 ? leader.Log.Index() : [])
            {
                history.Commit(at + 1, entry);
            }
        }

        // One node may have stood again and again, while its requests for votes were lost.
        if (states.Index().ElementAt(random.Next(nodes)) is (var lone, { IsNew: false } stood) && random.Next(2) == 0)
        {
            (stood.Term, stood.Vote) = (stood.Term + random.Next(2, 20), lone);
        }

        history.Note($"begins with {string.Join("; ", states.Select(state => state.ToString()))}");
        return states;
    }

    public override string ToString() => $"term {Term}, vote {Vote + 1}, log [{string.Join(' ', Log)}]";

    private bool Grant(int candidate, StartState of, long term)
    {
        if (term <= Term)
        {
            return false;
        }

        var isUpToDate = (of.Log.LastOrDefault(), of.Log.Count).CompareTo((Log.LastOrDefault(), Log.Count)) >= 0;
        (Term, Vote) = (term, isUpToDate ? candidate : null);
        return isUpToDate;
    }

    private void Follow(StartState leader) =>
        (Term, Vote, Log) = (leader.Term, Term == leader.Term ? Vote : null, [.. leader.Log]);
}
