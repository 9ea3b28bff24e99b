using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>Kills a node in the middle of a move: a new owner, one of its sources, or the leader.</summary>
internal sealed class KillMoverFault(string name, string what) : Fault(name, what)
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(20);

    /// <inheritdoc/>
    public override int LeastNodes => 5;

    /// <inheritdoc/>
    public override bool NeedsPlacedTables => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("nobody leads");
            return;
        }

        await PlacementCalls.SetWeightAsync(leader, context.Nodes[chance.Next(context.Nodes.Count)].Id, 200);
        if (await Until.HasAsync(_bound, () => FindMoveAsync(leader), CancellationToken.None) is not { } move)
        {
            report.Skip("no partition began to move");
            return;
        }

        var (role, among) = chance.Next(3) switch
        {
            0 => ("a new holder", move.Fillers),
            1 => ("a source", move.Sources),
            _ => ("the leader", [leader.Id]),
        };
        var node = context.Free().Where(free => among.Contains(free.Id)).MinBy(_ => chance.Next());
        using var claim = node is null ? null : context.Claim(node);
        if (node is null || claim is null)
        {
            report.Skip($"{role} is in another fault's hands");
            return;
        }

        report.Meets(node.Id);
        node.Kill();
        await node.GoneAsync();
        report.TookEffect($"{node.Id} was {role} while partition {move.Partition} of {Workload.Copied} moved");
        await context.HoldAsync(hold);
        await Restart.RunAsync(context, [node], chance, report);
    }

    private static async Task<Move?> FindMoveAsync(NodeProcess leader) =>
        await PlacementCalls.GetAsync(leader, Workload.Copied, "placement?layout=true") is not { } placement
            ? null
            : (
                from layout in placement.GetProperty("layout").EnumerateArray()
                let holders = PlacementCalls.Names(layout, "holders")
                let fillers = PlacementCalls.Names(layout, "next").Except(holders).ToArray()
                where fillers.Length > 0
                select new Move(layout.GetProperty("partition").GetInt32(), holders, fillers)
            ).FirstOrDefault();

    private sealed record Move(int Partition, string[] Sources, string[] Fillers);
}

/// <summary>
/// Isolates a node while a row gets new owners and a new value. The node then coordinates requests for that row with
/// its stale layout, while it still can't reach the leader.
/// </summary>
internal sealed class StaleLayoutFault(string name, string what) : NetworkFault(name, what)
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <inheritdoc/>
    public override int LeastNodes => 7;

    /// <inheritdoc/>
    public override bool NeedsPlacedTables => true;

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("nobody leads");
            return;
        }

        using var writer = new Witness(context.World, Workload.Copied, leader);
        var before = await PlacementCalls.HoldersAsync(leader, Workload.Copied, writer.Row);
        var node = context.Free().Where(free => free != leader && !before.Contains(free.Id)).MinBy(_ => chance.Next());
        using var claim = node is null ? null : context.Claim(node);
        if (node is null || claim is null || before.Length == 0)
        {
            report.Skip("no node is free that neither leads nor holds the row");
            return;
        }

        report.Meets(node.Id);
        using var stale = new Witness(context.World, Workload.Copied, node) { Row = writer.Row };
        await stale.WriteAsync("w=majority");
        Task<NetworkCut> CutAsync(Func<string, bool> other) =>
            NetworkCut.BeginAsync(
                context.Network,
                context.Network.Ways((from, to) => (from == node.Id && other(to)) || (to == node.Id && other(from)))
            );

        await using var fromLeader = await CutAsync(other => other == leader.Id);
        string[]? after;
        await using (await CutAsync(other => other != leader.Id))
        {
            after = await MoveAsync(leader, writer.Row, [.. before.Where(holder => holder != leader.Id).Take(2)]);
            await writer.WriteAsync("w=majority");
        }

        var known = await PlacementCalls.HoldersAsync(node, Workload.Copied, writer.Row);
        var isRead = await Until.IsAsync(
            4 * hold,
            async () => (await stale.ReadAsync("r=majority")).Outcome == Outcome.Ok
        );
        await stale.WriteAsync("w=majority");
        await writer.ReadAsync("r=majority");
        if (isRead && after is not null && !known.SequenceEqual(after))
        {
            report.TookEffect(
                $"{node.Id} knew the holders {string.Join(' ', known)} of a row on {string.Join(' ', after)}"
            );
        }
    }

    /// <summary>Removes the weight of some owners of a row, until the row has moved away from them.</summary>
    /// <returns>Its new owners; null when it did not move in time.</returns>
    private static async Task<string[]?> MoveAsync(NodeProcess leader, string row, string[] givers)
    {
        var moved = await Until.HasAsync(
            _bound,
            async () =>
            {
                // Others change the weights too.
                await Task.WhenAll(givers.Select(giver => PlacementCalls.SetWeightAsync(leader, giver, 0)));
                await Task.Delay(TimeSpan.FromMilliseconds(300), CancellationToken.None);
                var holders = await PlacementCalls.HoldersAsync(leader, Workload.Copied, row);
                return holders.Length == 0 || holders.Intersect(givers).Any() ? null : holders;
            },
            CancellationToken.None
        );
        await Task.WhenAll(givers.Select(giver => PlacementCalls.SetWeightAsync(leader, giver, 100)));
        return moved;
    }
}
