using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>The faults that need no second site. Each strikes a node or its cluster for some time.</summary>
internal sealed class NodeFaults(LinkedSites sites)
{
    private readonly World _world = sites.World;

    public void CutNode(SiteNode node, TimeSpan time) =>
        Cut([node], node.Site.Nodes.Where(other => other != node), time, bothWays: true);

    public void Cut(List<SiteNode> side, IEnumerable<SiteNode> others, TimeSpan time, bool bothWays)
    {
        foreach (var other in others)
        {
            side.ForEach(node => sites.Network.Cut(node, other, time));
            if (bothWays)
            {
                side.ForEach(node => sites.Network.Cut(other, node, time));
            }
        }
    }

    public void Delay(SiteNode node, TimeSpan time)
    {
        var maxMs = _world.Pick<double>([200, 3000, 10_000]);
        sites.Nodes.ForEach(other => sites.Network.Slow(node, other, time, maxMs));
    }

    public void Kill(SiteNode node, TimeSpan time)
    {
        node.DownUntil = _world.Now + time;
        node.Process?.Kill();
    }

    public void KillSite(SiteNode node, TimeSpan time) =>
        node.Site.Nodes.ForEach(one => Kill(one, time * _world.Random.NextDouble()));

    public void Pause(SiteNode node, TimeSpan time) => node.Process?.Time.PausedUntil = _world.Now + time;

    public void Lag(SiteNode node, TimeSpan time) => node.LagsUntil = _world.Now + (time / 4);

    public static void Elect(SiteNode node, TimeSpan time) => node.Site.Log.Elect();

    /// <summary>Drops all history that the leader's rules let go.</summary>
    public void Compact(SiteNode node, TimeSpan time)
    {
        if (node.Site.Nodes.Find(one => one.IsRunning && one.Process!.Consensus.LedTerm != 0) is { } leader)
        {
            using var rows = leader.Store.Read();
            var policy = new RetentionPolicy(TimeSpan.FromSeconds(1), null);
            var floor = Compaction.FloorOf(
                rows,
                leader.Process!.HistoryHolders,
                policy,
                leader.Process.Time.GetUtcNow()
            );
            var compaction = EntryCodec.EncodeTransaction(Compaction.Of(Math.Max(1, floor)));
            _world.Start(() =>
                leader.Process.Consensus.ProposeAsync(compaction, Durability.Quorum, CancellationToken.None).AsTask()
            );
        }
    }
}
