using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>A fault that overlaps no other, because it requires a reaction that only a healthy cluster owes.</summary>
internal abstract class SoloFault(string name, string what) : NetworkFault(name, what)
{
    /// <summary>Less than the minute after which a clone may take over.</summary>
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(40);

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (context.Rotten is not null)
        {
            report.Skip("a disk may be corrupt");
        }
        else if (await context.TakeAsync(Whom.All, chance, report) is ({ } nodes, { } claim))
        {
            using var claimed = claim;
            await Task.WhenAll(nodes.Select(each => Restart.AwaitRebuiltAsync(context, each)));
            var node = nodes[chance.Next(nodes.Count)];
            report.Meets(node.Id);
            await PlayAsync(context, node, chance, hold, report);
        }
    }

    /// <summary>Injects and heals the fault. All voters are ready, and the node is a random one of them.</summary>
    protected abstract Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    );

    protected static Task KillAsync(NodeProcess node)
    {
        node.Kill();
        return node.GoneAsync();
    }

    /// <summary>Reports a violation unless the condition becomes true in time.</summary>
    protected async Task RequireAsync(FaultContext context, NodeProcess node, string expected, Func<Task<bool>> holds)
    {
        if (!await Until.IsAsync(_bound, holds))
        {
            context.Violate(new Violation(Promise.NodesRecover, $"{node.Id} in {Name}", expected, node.End));
        }
    }

    protected async Task RequireExitAsync(FaultContext context, NodeProcess node, int code)
    {
        await RequireAsync(context, node, $"exit code {code}", () => Task.FromResult(node.ExitCode == code));
        await KillAsync(node);
    }
}
