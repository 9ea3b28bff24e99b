using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>Cuts the power of disks, so that unsynced data is lost.</summary>
internal class PowerFault(string name, string what, Whom whom) : Fault(name, what)
{
    /// <inheritdoc/>
    public override bool NeedsDisks => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeAsync(whom, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using (claim)
        {
            await CutAsync(context, nodes);
            report.TookEffect($"the power of {nodes.Count} disks cut");
            if (whom == Whom.All)
            {
                report.PowerLostAll++;
                await DiskAudit.RunAsync(context, report);
            }

            await context.HoldAsync(whom == Whom.All ? TimeSpan.Zero : hold);
            await Restart.RunAsync(context, nodes, chance, report);
        }
    }

    /// <summary>Cuts the power.</summary>
    protected virtual Task CutAsync(FaultContext context, IReadOnlyList<NodeProcess> nodes) =>
        PowerCut.AllAtOnceAsync(context.Group, nodes);
}

/// <summary>
/// Slows all disks, and then cuts their power. A fast disk syncs before a response reaches the client, which would hide
/// a response that was sent before the sync.
/// </summary>
internal sealed class PowerInSyncFault(string name, string what) : PowerFault(name, what, Whom.All)
{
    private const int SlowedSyncs = 8;

    private static readonly TimeSpan _sync = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(5);

    /// <inheritdoc/>
    public override bool NeedsShim => true;

    /// <inheritdoc/>
    protected override async Task CutAsync(FaultContext context, IReadOnlyList<NodeProcess> nodes)
    {
        var enough = Slowed() + (SlowedSyncs * nodes.Count);
        try
        {
            SlowBy(_sync);
            await Until.IsAsync(_bound, () => Task.FromResult(Slowed() >= enough));
            await base.CutAsync(context, nodes);
        }
        finally
        {
            SlowBy(TimeSpan.Zero);
        }

        long Slowed() => nodes.Sum(node => NodeShim.SlowedSyncs(context.Folder, node.Id));

        void SlowBy(TimeSpan time)
        {
            foreach (var node in nodes)
            {
                NodeShim.SlowSyncs(context.Folder, node.Id, time, time);
            }
        }
    }
}
