using System.Globalization;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Kills a node right before a chosen disk call, so that all earlier calls took effect and no later one did. This hits
/// the gaps between a write and its sync, between writing a file and renaming it, and between the two copies of a vote.
/// </summary>
internal sealed class CrashAtCallFault(string name, string what) : Fault(name, what)
{
    private const int Killed = 128 + 9;

    /// <summary>
    /// The crash points: the calls, their files, and the maximum call number for a running node and for a starting one.
    /// </summary>
    private static readonly (DiskCalls Calls, string Part, int Most, int MostOfAStart)[] _points =
    [
        (DiskCalls.PositionedWrite, "/log/", 100, 3),
        (DiskCalls.DataSync, "/log/", 100, 3),
        (DiskCalls.Rename, "/log/", 1, 0),
        (DiskCalls.Sync, "/log", 1, 0),
        (DiskCalls.PositionedWrite, Vote, 2, 0),
        (DiskCalls.DataSync, Vote, 2, 0),
        (DiskCalls.Write, ".sst", 2, 0),
        (DiskCalls.Write, "/MANIFEST", 2, 4),
        (DiskCalls.Sync | DiskCalls.DataSync, "/store", 4, 4),
        (DiskCalls.Rename, "/CURRENT", 0, 1),
    ];

    private const string Vote = "/log/vote";

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan _last = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public override bool NeedsShim => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeOneAsync(chance, report) is not ({ } node, { } claim))
        {
            return;
        }

        using (claim)
        {
            var point = _points[chance.Next(_points.Length)];
            var isStarting = point.Most == 0 || (point.MostOfAStart > 0 && chance.Next(2) == 0);
            var number = chance.Next(isStarting ? point.MostOfAStart : point.Most) + 1;
            if (isStarting)
            {
                // The disk calls during startup are crash points too.
                node.Kill();
                await node.GoneAsync();
            }

            NodeShim.EndBefore(context.Folder, node.Id, point.Calls, point.Part, number);
            if (isStarting)
            {
                node.Start();
            }
            else if (point.Part == Vote && await context.LeaderAsync() is { } leader)
            {
                // A node votes only when a candidate requests it. The former leader campaigns again when it learns of a
                // newer term.
                var heir = node == leader ? context.Nodes.First(other => other != leader) : node;
                await Order.GiveAsync(
                    leader,
                    new FaultReport(),
                    "POST",
                    "/v1/cluster/leader",
                    $$"""{"to":"{{heir.Id}}"}"""
                );
            }

            await AwaitExitAsync(context, node, _bound);
            NodeShim.GoOn(context.Folder, node.Id);

            // The node may have reached the call just now.
            var isGone = await Until.IsAsync(_last, () => Task.FromResult(!node.IsUp));
            var met = NodeShim.EndedBefore(context.Folder, node.Id);
            if (!isGone)
            {
                report.Say(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{node.Id} made fewer than {number} calls of {point.Calls} in {point.Part} within "
                            + $"{_bound.TotalSeconds} s"
                    )
                );
                return;
            }

            await node.GoneAsync();
            if (met is null && node == context.Rotten && node.ExitCode == FailStops.Corrupt)
            {
                report.Say($"{node.Id} met what had rotted before it came to that call");
            }
            else if (met is null || node.ExitCode != Killed)
            {
                context.Violate(
                    new Violation(Promise.NodesRecover, node.Id, "a process that goes on until it is killed", node.End)
                );
            }
            else
            {
                report.TookEffect(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{node.Id} ended right before call {number} of its "
                            + $"kind{(isStarting ? " since its start" : "")}: {met}"
                    )
                );
            }

            await context.HoldAsync(hold);
            await Restart.RunAsync(context, [node], chance, report);
        }
    }

    /// <summary>
    /// Waits until the node exits or the time is up. Large rows make the log grow, so that the node makes disk calls.
    /// </summary>
    public static async Task AwaitExitAsync(FaultContext context, NodeProcess node, TimeSpan bound)
    {
        using var enough = CancellationTokenSource.CreateLinkedTokenSource(context.Stop);
        using var filler = new FillerClient(context.World, new Random(node.Id.GetHashCode(StringComparison.Ordinal)));
        var filling = filler.RunAsync(enough.Token);
        await Until.HasAsync(
            bound,
            () => Task.FromResult(node.IsUp && !context.Stop.IsCancellationRequested ? null : node),
            CancellationToken.None
        );
        await enough.CancelAsync();
        await filling;
    }
}
