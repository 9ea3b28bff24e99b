using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Stands for consensus: one list of committed entries. Leaders change, a deposed one learns that late, followers lag,
/// and responses get lost. The real <see cref="MembershipRules"/> decide changes of the members.
/// </summary>
internal sealed class ModelLog(SimulatedCluster cluster, World world)
{
    public static readonly TimeSpan Heartbeat = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan _electionTimeout = TimeSpan.FromMilliseconds(600);

    /// <summary>A little less than the time after which the manual says that a silent member counts as dead.</summary>
    private static readonly TimeSpan _deadAfter = TimeSpan.FromSeconds(3.5);

    private readonly List<(byte[]? Transaction, ConfigurationAt? Members)> _entries = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _heardByLeader = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _reachableAt = [];
    private readonly Dictionary<SimulatedNode, TimeSpan> _deadAt = [];
    private TimeSpan _electedAt;
    private TimeSpan _hearsLearnersAt;
    private TimeSpan _quorumAt;

    public static MembershipRules Rules { get; } = new(2 * _electionTimeout);

    public ConfigurationAt Committed { get; private set; } = new(0, 0, new ClusterConfiguration([]));

    public NodeProcess? Leader { get; private set; }

    public int Length => _entries.Count;

    public int Epoch { get; private set; } = 1;

    public ulong HistoryId => 100 + (ulong)Epoch;

    public IEnumerable<SimulatedNode> Voters => Committed.Configuration.Voters.Select(voter => cluster[voter.Id]);

    /// <summary>The leader, if it has applied all entries and can commit more.</summary>
    public NodeProcess? ReadyLeader =>
        Leader is { } leader && leader.Host.Applied == Length && HasQuorum(leader.Host) ? leader : null;

    /// <summary>Whether a member has lost its vote, and has not heard of that.</summary>
    public bool HasUnawareLearner => cluster.Members.Except(Voters).Any(node => node.Holders.LocalIndex >= 0);

    /// <summary>Elects a leader if one is needed, and replicates.</summary>
    public void Beat()
    {
        if (Leader is { } leader && HasQuorum(leader.Host))
        {
            _quorumAt = world.Now;
        }
        else if (world.Now - _quorumAt > _electionTimeout)
        {
            Elect();
        }

        Replicate();
    }

    /// <summary>Deposes the leader, and elects one if a majority is there to vote.</summary>
    public void Elect()
    {
        Leader?.LeadsUntil = world.Now + world.Between(1, 1500);
        var electors = Voters.Where(voter => voter.RecoversAt is null).ToList();
        var candidates = electors.FindAll(one =>
            electors.Count(other => AreConnected(one, other)) >= Committed.Configuration.Majority
        );
        Leader = candidates.Count == 0 ? null : world.Pick(candidates).Process;
        if (Leader is not null)
        {
            world.Note($"{Leader.Host} leads");
            Leader.LeadsUntil = TimeSpan.MaxValue;
            _electedAt = _quorumAt = world.Now;
            _hearsLearnersAt = world.Now + world.Between(50, 1000);
            _heardByLeader.Clear();
        }
    }

    public async Task<Proposal> ProposeAsync(NodeProcess process, byte[] transaction)
    {
        if (!process.IsLeader)
        {
            return new Proposal.NotLeader();
        }

        await Task.Delay(world.Between(1, 50), process.Time);
        var outcome = process == Leader && HasQuorum(process.Host) ? Commit(process.Host, transaction) : null;
        if (outcome is not null)
        {
            cluster.Moves.NoteCommit(process);
            cluster.Quorums.CheckAll();
        }

        var isLost = outcome is null || world.Chance(0.05);
        await Task.Delay(isLost ? world.Between(100, 2000) : world.Between(1, 10), process.Time);
        return isLost ? new Proposal.Unknown("no response") : new Proposal.Done(outcome!, Length, Term: 1);
    }

    /// <summary>Commits a transaction, and has one node apply it at once.</summary>
    public Outcome Commit(SimulatedNode node, byte[] transaction)
    {
        _entries.Add((transaction, null));
        world.After(world.Between(1, 50), Replicate);
        return Apply(node, Length)!;
    }

    public void Commit(ClusterConfiguration members)
    {
        world.Note($"the members are {members}");
        Committed = new ConfigurationAt(Length + 1, 1, members);
        _entries.Add((null, Committed));
        world.After(world.Between(1, 50), Replicate);
    }

    /// <summary>Goes on from one node's log alone, as <c>raftctl recover</c> does. All nodes are down.</summary>
    public void Recover(SimulatedNode survivor)
    {
        var former = HistoryId;
        _entries.RemoveRange(survivor.Applied, Length - survivor.Applied);
        Epoch++;
        Commit(ClusterConfiguration.Initial([survivor.Member]));
        Ancestry
            .Of(HistoryId, former, Committed.Index, Epoch - 1, Ancestry.Load(survivor.Data))
            .ForkedAt(survivor.Store.Applied.Revision)
            .Save(survivor.Data);
        Apply(survivor, Length);
    }

    /// <summary>Whether a member has been silent for so long that an operator declares it dead.</summary>
    public bool SeemsDead(SimulatedNode node) =>
        _deadAt.TryGetValue(node, out var at) && at >= world.Now - (2 * Heartbeat);

    /// <summary>Asks the leader once for a change of the members, in the steps of <c>MembershipChanges</c>.</summary>
    /// <returns>Whether the members are as wanted.</returns>
    public async Task<bool> ChangeAsync(MemberChange change)
    {
        if (ReadyLeader is not { } leader)
        {
            return false;
        }

        var before = Committed;
        var decision = Rules.Decide(View(leader), change);
        if (decision is MembershipDecision.HandOverFirst)
        {
            Elect();
        }

        if (decision is not MembershipDecision.Propose { Next: var next })
        {
            return decision is MembershipDecision.Nothing;
        }

        var served = await leader.ServeAsync(async token =>
            Tuple.Create(await leader.Gate.WaitUntilReadyAsync(change, next, () => View(leader), token))
        );
        await world.DelayAsync(1, 50);
        if (
            served?.Item1 is not { Rejection: null } verdict
            || ReadyLeader != leader
            || Committed != before
            || Rules.Decide(View(leader), change) is not MembershipDecision.Propose
        )
        {
            return false;
        }

        if (verdict.Warning is not null)
        {
            var isDeclared = change is MemberChange.Remove { IsDead: true };
            world.Require(isDeclared, $"{change.Id} is removed without a hand-over, although nobody declared it dead");
            if (!cluster.TryLoseDisk($"{change.Id} is removed as dead"))
            {
                return false;
            }

            cluster[change.Id].Process?.Kill();
        }

        Commit(next);
        Apply(leader.Host, Length);
        world.Require(
            Voters.Count(voter => voter.RecoversAt is null) >= next.Majority,
            "a change has left too few voters that would vote, so no leader can follow this one"
        );
        return true;
    }

    private MembershipView View(NodeProcess leader) =>
        new(Committed.Configuration, IsCommitted: true, leader.Host.Name, id => HealthOf(cluster[id]))
        {
            LedFor = world.Now - _electedAt,
        };

    private MemberHealth HealthOf(SimulatedNode node) =>
        _heardByLeader.TryGetValue(node, out var at)
            ? new MemberHealth(world.Now - at, Length - node.Applied, node.Applied)
            {
                IsBehind = Length - node.Applied > 1000,
                IsRecovering = node.RecoversAt is not null,
                HasFailed = node.Process is null,
            }
            : new MemberHealth(null, Length, 0);

    private bool AreConnected(SimulatedNode one, SimulatedNode other) =>
        one.Process is { Time.IsRunning: true }
        && other.Process is { Time.IsRunning: true }
        && cluster.Network.Joins(one, other);

    private bool HasQuorum(SimulatedNode leader) =>
        leader.Process == Leader
        && Voters.Count(voter => AreConnected(leader, voter)) >= Committed.Configuration.Majority;

    private void Replicate()
    {
        foreach (var member in Committed.Configuration.Members)
        {
            var node = cluster[member.Id];
            if (Leader is not { Time.IsRunning: true } || !AreConnected(Leader.Host, node))
            {
                if (world.Now - _reachableAt.GetValueOrDefault(node) > _deadAfter)
                {
                    _deadAt[node] = world.Now;
                }

                continue;
            }

            _reachableAt[node] = world.Now;
            if (member.IsVoter || world.Now >= _hearsLearnersAt)
            {
                _heardByLeader[node] = world.Now;
                CatchUp(node);
            }
        }
    }

    private void CatchUp(SimulatedNode node)
    {
        if (node.Applied < Length && node.LagsUntil <= world.Now)
        {
            Apply(node, world.Chance(0.7) ? Length : world.Random.Next(node.Applied, Length));
        }

        if (node.Applied == Length && node.RecoversAt <= world.Now)
        {
            node.RecoversAt = null;
            node.Process!.LostUpTo = node.Store.Applied.Revision;
        }
    }

    /// <returns>The outcome of the last transaction.</returns>
    private Outcome? Apply(SimulatedNode node, int upTo)
    {
        Outcome? outcome = null;
        while (node.Applied < upTo)
        {
            var (transaction, members) = _entries[node.Applied++];
            if (members is null)
            {
                outcome = node.Store.DoEncoded(transaction!);
            }
            else
            {
                node.Learn(members);
            }
        }

        return outcome;
    }
}
