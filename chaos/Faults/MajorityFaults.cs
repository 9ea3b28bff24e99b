using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Isolates all nodes from each other, and then heals only a majority without the old leader. That majority must elect
/// a leader and commit. Healing more nodes would hide a stuck election.
/// </summary>
/// <param name="name">Its name.</param>
/// <param name="what">What it does.</param>
/// <param name="weather">The network conditions between all nodes meanwhile.</param>
internal sealed class BareMajorityFault(string name, string what, Weather weather = default) : NetworkFault(name, what)
{
    /// <summary>Other faults may overlap it for some seconds.</summary>
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override string? WhyNotIn(NetworkKind network) =>
        network == NetworkKind.Namespaces && weather.HoldsBack ? Weathers.OnlyProxies : null;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using var claimed = claim;
        var leader = await context.AwaitLeaderAsync();
        var views = await Task.WhenAll(nodes.Select(node => NodeView.OfAsync(node, NodeView.Short)));

        // A node with flipped bits may exit, or be rebuilt, at any time.
        var healed = nodes
            .Where(node => node != leader && node != context.Rotten)
            .OrderBy(_ => chance.Next())
            .Take(context.Majority)
            .ToList();
        if (healed.Count < context.Majority || views.Any(view => view is not { IsRebuilding: false }))
        {
            report.Skip("too few nodes are healthy");
            return;
        }

        var (all, ids) = (context.Network.Ways((_, _) => true), healed.ConvertAll(node => node.Id));
        var inner = context.Network.Ways((from, to) => ids.Contains(from) && ids.Contains(to));
        await context.Network.AddAsync(all, weather);
        try
        {
            await using var rest = await NetworkCut.BeginAsync(context.Network, [.. all.Except(inner)]);
            await using (await NetworkCut.BeginAsync(context.Network, inner))
            {
                await context.HoldAsync(hold);
                await context.Network.ResetAsync(inner);
            }

            // A node calls itself the leader once it has committed in its term.
            var (term, majority) = (views.Max(view => view!.Term), string.Join(' ', ids));
            async Task<bool> LeadsAsync(NodeProcess node) =>
                await NodeView.OfAsync(node, NodeView.Short) is { Role: "leader" } view && view.Term > term;
            if (
                !await Until.IsAsync(_bound, async () => (await Task.WhenAll(healed.Select(LeadsAsync))).Contains(true))
            )
            {
                var expected = $"a leader among a bare majority, within {_bound.TotalSeconds} s";
                context.Violate(new Violation(Promise.NodesRecover, majority, expected, NodeProcess.Ends(healed)));
            }

            report.TookEffect($"only {majority} were healed");
            await context.HoldAsync(hold / 2);
        }
        finally
        {
            await context.Network.RemoveAsync(all, weather);
        }
    }
}

/// <summary>
/// Isolates the leader while the others elect a new one and write. Then the others are killed, one of them restarts
/// with an empty folder, and the old leader returns. These two must not form a second majority.
/// </summary>
/// <param name="name">Its name.</param>
/// <param name="what">What it does.</param>
/// <param name="pauses">Whether the leader is paused while it is isolated, and so does not step down.</param>
internal sealed class SecondMajorityFault(string name, string what, bool pauses) : NetworkFault(name, what)
{
    private static readonly TimeSpan _election = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _writing = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using var claimed = claim;
        if (await context.AwaitLeaderAsync() is not { } old || old == context.Rotten)
        {
            report.Skip("there is no leader, or the leader's disk can't be trusted");
            return;
        }

        // Always the node that gets bit rot: losing two disks of three loses writes.
        var others = nodes
            .Where(node => node != old)
            .OrderBy(node => node == context.Rotten ? -1 : chance.Next())
            .ToList();
        var (wiped, ahead) = (others[0], others[..context.Majority]);
        var away = nodes.Except(ahead).Select(node => node.Id).ToList();
        var ways = context.Network.Ways((from, to) => away.Contains(from) != away.Contains(to));
        try
        {
            old.TrySignal(pauses ? LinuxCalls.Stop : LinuxCalls.Continue);
            await using var cut = await NetworkCut.BeginAsync(context.Network, ways);
            await Until.IsAsync(_election, async () => await context.LeaderAsync() is { } next && ahead.Contains(next));
            await context.HoldAsync(_writing);
            ahead.ForEach(node => node.Kill());
            await Task.WhenAll(ahead.Select(node => node.GoneAsync()));
            await context.Network.ResetAsync(ways);
            Directory.Delete(context.Group.DataOf(wiped), recursive: true);
            await Restart.RunAsync(context, [wiped], chance, report);
            report.TookEffect($"{old.Id} came back beside {wiped.Id}, which had lost its data directory");
        }
        finally
        {
            old.TrySignal(LinuxCalls.Continue);
        }

        await context.HoldAsync(hold);
        await Restart.RunAsync(context, ahead[1..], chance, report);
        await Restart.AwaitRebuiltAsync(context, wiped);
        if (context.UsesLeaderless)
        {
            await Leaderless.LostDiskFault.AwaitFilledAsync(context, wiped, chance, report);
        }
    }
}
