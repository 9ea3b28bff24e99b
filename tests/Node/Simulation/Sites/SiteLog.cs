using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>An entry of a <see cref="SiteLog"/>.</summary>
/// <param name="Term">Its leader's term.</param>
/// <param name="Bytes">The entry as the state machine takes it; empty for the first one of a term.</param>
/// <param name="At">When it was proposed.</param>
internal sealed record SiteEntry(long Term, byte[] Bytes, TimeSpan At);

/// <summary>
/// Stands for the consensus of one site. Leaders change, and a deposed one learns that late. Its last entries are
/// committed or lost, and it can't tell which. Every node may lag, also the leader.
/// </summary>
internal sealed class SiteLog(SimulatedSite site, Network network, World world)
{
    private static readonly TimeSpan _electionTimeout = TimeSpan.FromMilliseconds(600);

    private readonly List<SiteEntry> _committed = [];
    private readonly Queue<SiteEntry> _uncommitted = [];
    private ModelConsensus? _leader;
    private TimeSpan _quorumAt = -_electionTimeout;
    private long _term;

    /// <summary>Gets each entry when the first node has applied it, with that node and its revision before.</summary>
    public Action<SiteEntry, IReadOnlyList<Outcome>, SiteNode, long>? Applied { get; set; }

    public int Length => _committed.Count;

    /// <summary>How many entries some node has applied.</summary>
    public int MaxApplied { get; private set; }

    /// <summary>When a committed entry was proposed.</summary>
    public TimeSpan TimeOf(int index) => _committed[index - 1].At;

    /// <summary>Whether a leader can prove to this node that it leads.</summary>
    public bool Confirms(ModelConsensus asker) =>
        HasQuorum() && AreConnected(_leader!.Node, asker.Node) && asker.Leadership.Term == _term;

    /// <summary>The entry of a deposed leader is never committed.</summary>
    public void Append(ModelConsensus proposer, SiteEntry entry)
    {
        if (proposer == _leader && entry.Term == _term)
        {
            _uncommitted.Enqueue(entry);
            world.After(world.Between(0.5, 20), Replicate);
        }
    }

    /// <summary>Elects a leader if one is needed, and replicates.</summary>
    public void Beat()
    {
        if (HasQuorum())
        {
            _quorumAt = world.Now;
        }
        else if (world.Now - _quorumAt >= _electionTimeout)
        {
            Elect();
        }

        foreach (var node in site.Nodes.Where(node => node.IsRunning))
        {
            var consensus = node.Process!.Consensus;
            if (_leader is not null && AreConnected(_leader.Node, node))
            {
                var role = consensus == _leader ? Role.Leader : Role.Follower;
                consensus.Learn(new LeadershipInfo(role, _leader.Node.Member, _term));
            }
            else if (world.Chance(0.2))
            {
                consensus.Learn(new LeadershipInfo(Role.Follower, null, consensus.Leadership.Term));
            }
        }

        Replicate();
    }

    /// <summary>Deposes the leader, and elects one if a majority is there to vote.</summary>
    public void Elect()
    {
        var candidates = site.Nodes.FindAll(ReachesMajority);
        _leader = candidates.Count == 0 ? null : world.Pick(candidates).Process!.Consensus;
        if (_leader is not null)
        {
            world.Note($"{_leader.Node} leads");
            _committed.AddRange(_uncommitted.Take(world.Random.Next(_uncommitted.Count + 1)));
            _uncommitted.Clear();
            _committed.Add(new SiteEntry(++_term, [], world.Now));
            _quorumAt = world.Now;
        }
    }

    /// <summary>What a snapshot of the site's disks would have.</summary>
    public List<SiteEntry> Copy() => [.. _committed];

    /// <summary>Forgets the later entries, and gives the others to the nodes, which are down and empty.</summary>
    public void SetBack(int length) => StartOn(_committed.GetRange(0, length));

    /// <summary>Replaces all entries, and gives them to the nodes, which are down and empty.</summary>
    public void StartOn(List<SiteEntry> disk)
    {
        _committed.Clear();
        _committed.AddRange(disk);
        _uncommitted.Clear();
        MaxApplied = Length;
        site.Nodes.ForEach(node => Apply(node, Length));
    }

    /// <summary>Gives a node the entries that it lacks, up to an index.</summary>
    public void Apply(SiteNode node, int upTo)
    {
        for (var index = (int)node.Store.Applied.Index + 1; index <= upTo; index++)
        {
            var (entry, before) = (_committed[index - 1], node.Store.Applied.Revision);
            var outcomes = node.Store.Apply(index, entry.Term, entry.Bytes);
            if (index > MaxApplied)
            {
                MaxApplied = index;
                world.Record(entry.Bytes);
                Applied?.Invoke(entry, outcomes, node, before);
            }

            node.Process?.Consensus.NoteApplied(entry, outcomes);
        }
    }

    private bool AreConnected(SiteNode one, SiteNode other) =>
        one.IsRunning && other.IsRunning && network.Joins(one, other);

    private bool ReachesMajority(SiteNode node) =>
        site.Nodes.Count(other => AreConnected(node, other)) > site.Nodes.Count / 2;

    private bool HasQuorum() =>
        _leader is not null && _leader == _leader.Node.Process?.Consensus && ReachesMajority(_leader.Node);

    private void Replicate()
    {
        if (!HasQuorum())
        {
            return;
        }

        _committed.AddRange(_uncommitted);
        _uncommitted.Clear();
        foreach (var node in site.Nodes.Where(node => node.Store.Applied.Index < Length))
        {
            // A node that is left out gets the entries with the next ones, or with the next heartbeat.
            if (AreConnected(_leader!.Node, node) && node.LagsUntil <= world.Now && world.Chance(0.9))
            {
                Apply(node, Length);
            }
        }
    }
}
