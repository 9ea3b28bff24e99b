using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Replicas;

/// <summary>Kills a feeder, or cuts it off from its replicas alone. They must become fresh without it.</summary>
internal sealed class FeederFault(string name, string what, bool kills) : Fault(name, what)
{
    /// <inheritdoc/>
    public override bool NeedsReplicas => true;

    /// <inheritdoc/>
    public override bool NeedsShim => !kills;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        var fed = (await ReadReplicas.ByFeederAsync(context))
            .Where(each => each.Key.IsUp && !context.IsClaimed(each.Key))
            .MinBy(_ => chance.Next());
        using var claim = fed is null ? null : context.Claim(fed.Key);
        if (fed is null || claim is null)
        {
            report.Skip("no feeder is free");
            return;
        }

        var (feeder, ids) = (fed.Key, fed.Select(replica => replica.Id).ToList());
        report.Meets(feeder.Id);
        if (kills)
        {
            feeder.Kill();
            await feeder.GoneAsync();
            await HoldAsync();
            await Restart.RunAsync(context, [feeder], chance, report);
        }
        else
        {
            await using var cut = await NetworkCut.BeginAsync(
                context.Network,
                context.Network.Ways(
                    (from, to) => (from == feeder.Id && ids.Contains(to)) || (to == feeder.Id && ids.Contains(from))
                )
            );
            await HoldAsync();
        }

        async Task HoldAsync()
        {
            report.TookEffect($"it fed {string.Join(' ', ids)}");
            await context.HoldAsync(hold);
            await ReadReplicas.AwaitFreshAsync(context, fed, IsExcusedAsync);
        }

        // Another fault may wait for this one's end, and nothing can replace a feeder that has become the leader.
        async Task<bool> IsExcusedAsync() =>
            context.ActiveFaults > 1 || await context.LeaderAsync() is not { } leader || leader == feeder;
    }
}

/// <summary>Stops or kills a replica, and lets a new one join in its place.</summary>
internal sealed class NewReplicaFault(string name, string what) : Fault(name, what)
{
    /// <inheritdoc/>
    public override bool NeedsReplicas => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        var replica = context.Group.Replicas[chance.Next(context.Group.Replicas.Count)];
        using var claim = context.Claim(replica);
        if (claim is null)
        {
            report.Skip($"another fault has {replica.Id}");
            return;
        }

        report.Meets(replica.Id);
        replica.TrySignal(chance.Next(2) == 0 ? LinuxCalls.ForceKill : LinuxCalls.Terminate);
        await replica.GoneAsync();
        report.TookEffect($"it ended with exit code {replica.ExitCode}");
        Directory.Delete(context.Group.DataOf(replica), recursive: true);
        await context.HoldAsync(hold);
        await Restart.RunAsync(context, [replica], chance, report);
    }
}
