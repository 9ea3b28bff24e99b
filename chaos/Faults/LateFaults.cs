using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// While a lagging node receives a snapshot, kills so many other nodes that a majority would need it, and then kills
/// the rest. No write may have been acknowledged meanwhile unless it is on that node's disk.
/// </summary>
internal sealed class HalfSnapshotFault(string name, string what) : LoneCopyFault(name, what)
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _alone = TimeSpan.FromSeconds(3);

    /// <summary>Slow for a snapshot, but fast enough for a leader's requests to arrive in time.</summary>
    private static readonly Weather _slow = new(BytesASecond: 1_000_000);

    private const double Nearly = 0.8;

    /// <inheritdoc/>
    public override string? WhyNotIn(NetworkKind network) =>
        network == NetworkKind.Namespaces ? Weathers.OnlyProxies : null;

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess leader,
        List<NodeProcess> others,
        FaultReport report
    )
    {
        var straggler = others[0];
        straggler.Kill();
        await straggler.GoneAsync();
        var isBehind = await FallBehindFault.AwaitAsync(context, straggler) is not null;
        var ways = context.Network.Ways((from, to) => from == leader.Id && to == straggler.Id);
        try
        {
            await context.Network.AddAsync(ways, _slow);
            straggler.Start();
            var isOnItsWay =
                isBehind
                && await Until.IsAsync(
                    _bound,
                    async () => await NodeView.OfAsync(straggler, NodeView.Short) is { Received: > 0 and < 1 }
                );
            KillBeyondMajority(context, others);

            // Wait until it has only part of the snapshot.
            await Until.IsAsync(
                _alone,
                async () => await NodeView.OfAsync(straggler, NodeView.Short) is { Received: null or > Nearly }
            );
            await KillAll.RunAsync(
                context,
                report,
                isOnItsWay ? $"all ended while {straggler.Id} was sent rows" : null
            );
        }
        finally
        {
            await context.Network.RemoveAsync(ways, _slow);
        }
    }
}

/// <summary>
/// Delays the leader's messages to a follower until the leader abandons those connections and opens new ones. When a
/// majority depends on that follower, the delayed messages are delivered, unless it has closed the old connections.
/// Then all nodes are killed, and every write acknowledged meanwhile must still be on the follower's disk.
/// </summary>
internal sealed class LateRequestFault(string name, string what) : LoneCopyFault(name, what)
{
    private const int Acknowledged = 20;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(300);

    /// <inheritdoc/>
    public override string? WhyNotIn(NetworkKind network) =>
        network == NetworkKind.Namespaces ? Weathers.OnlyProxies : null;

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess leader,
        List<NodeProcess> others,
        FaultReport report
    )
    {
        var follower = others[0];
        var doors = (DoorNetwork)context.Network;
        var old = doors.Hold(leader.Id, follower.Id);
        try
        {
            // It receives nothing until the leader abandons the connections, and then everything that it missed.
            var target = await NodeView.OfAsync(leader, NodeView.Short) is { } view ? view.Last : 0;
            await context.HoldAsync(_pace);
            var wentOn = await Until.IsAsync(
                _bound,
                async () =>
                    context.Stop.IsCancellationRequested
                    || await NodeView.OfAsync(follower, NodeView.Short) is { } its && its.Last > target + Acknowledged
            );
            KillBeyondMajority(context, others);

            // From now on the follower is one of those that a majority needs.
            var before = context.Journal.Acknowledged;
            await Until.IsAsync(
                _bound / 2,
                () => Task.FromResult(context.Journal.Acknowledged > before + Acknowledged)
            );
            var recent = doors.Hold(leader.Id, follower.Id);
            Array.ForEach([.. old], passage => passage.LetGo());
            await context.HoldAsync(_pace);
            var (held, late) = (old.Sum(passage => passage.HeldBytes), old.Sum(passage => passage.LateBytes));
            if (!wentOn)
            {
                report.Say($"{follower.Id} did not go on by other connections");
            }

            // A node may protect itself by closing superseded connections. Then none of the delayed bytes arrive.
            await KillAll.RunAsync(
                context,
                report,
                wentOn && held > 0
                    ? $"{held} bytes of {leader.Id} to {follower.Id} were held up until it went on by other "
                        + $"connections; {(late > 0 ? $"{late} of them arrived then" : "it had closed these")}; "
                        + $"all ended"
                    : null
            );
            Array.ForEach([.. recent], passage => passage.Reset());
        }
        finally
        {
            Array.ForEach([.. old], passage => passage.Reset());
        }
    }
}

/// <summary>Kills all nodes at once, and checks their disks.</summary>
internal static class KillAll
{
    /// <summary>Kills all running nodes, and reads all logs.</summary>
    /// <param name="context">The context of the faults.</param>
    /// <param name="report">Receives the observations.</param>
    /// <param name="effect">What took effect; null if only the kill did.</param>
    public static async Task RunAsync(FaultContext context, FaultReport report, string? effect)
    {
        foreach (var node in context.Nodes)
        {
            node.Kill();
        }

        await Task.WhenAll(context.Nodes.Select(node => node.GoneAsync()));
        report.KilledAll++;
        if (effect is not null)
        {
            report.TookEffect(effect);
        }

        await DiskAudit.RunAsync(context, report);
    }
}
