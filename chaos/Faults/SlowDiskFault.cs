namespace RaftCluster.Chaos.Faults;

/// <summary>Slows the syncs of one disk or of all. Acknowledgements come later, and a leader may hand over.</summary>
internal sealed class SlowDiskFault(string name, string what, bool isOfAll = false) : Fault(name, what)
{
    private static readonly TimeSpan _least = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _most = TimeSpan.FromMilliseconds(800);

    /// <inheritdoc/>
    public override bool NeedsShim => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        var one = chance.Next(2) == 0 ? Whom.Leader : Whom.Follower;
        if (await context.TakeAsync(isOfAll ? Whom.All : one, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using (claim)
        {
            var before = Slowed();
            try
            {
                Slow(_least, _most);
                await context.HoldAsync(hold);
            }
            finally
            {
                Slow(TimeSpan.Zero, TimeSpan.Zero);
            }

            var slowed = Slowed() - before;
            if (slowed > 0)
            {
                report.TookEffect(
                    $"{slowed} syncs took {_least.TotalMilliseconds} to {_most.TotalMilliseconds} ms longer"
                );
            }
        }

        long Slowed() => nodes.Sum(node => NodeShim.SlowedSyncs(context.Folder, node.Id));

        void Slow(TimeSpan least, TimeSpan most)
        {
            foreach (var node in nodes)
            {
                NodeShim.SlowSyncs(context.Folder, node.Id, least, most);
            }
        }
    }
}
