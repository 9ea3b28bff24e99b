using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>A failover that has not ended, for listings.</summary>
/// <param name="Waits">Why its phase does not advance now; null if nothing holds it.</param>
internal sealed record FailoverStatus(SiteFailover Failover, string? Waits);

/// <summary>Takes the steps that <see cref="FailoverSteps"/> decides, on the leader.</summary>
internal sealed partial class FailoverDriver(LocalSite local, Func<string, LinkState?> linkOf, ILogger log)
{
    private HashSet<SiteFailover> _loggedFailovers = [];

    public List<FailoverStatus> GetStatuses(IRowReader rows) =>
        [
            .. DecideSteps(rows, KnownFailovers.Read(rows))
                .Select(static one => new FailoverStatus(one.Failover, one.Step.Waits)),
        ];

    private List<(SiteFailover Failover, string Self, FailoverStep Step)> DecideSteps(
        IRowReader rows,
        KnownFailovers known
    ) =>
        known.All.IsEmpty || OwnSite.Read(rows)?.Name is not { } self
            ? []
            :
            [
                .. known
                    .All.Where(static one => one.Phase != FailoverPhase.Ended)
                    .Select(one => (one, self, new FailoverSteps(local, rows, one, self, linkOf).Decide())),
            ];

    /// <summary>Takes one step, and has the next poll come at once if there was one.</summary>
    public async Task AdvanceAsync(CancellationToken leadershipEnded)
    {
        KnownFailovers known;
        List<(SiteFailover, string, FailoverStep)> steps;
        using (var rows = local.Store.Read())
        {
            known = KnownFailovers.Read(rows);
            steps = DecideSteps(rows, known);
        }

        LogNewPhases(known);
        try
        {
            foreach (var (failover, self, step) in steps)
            {
                var hasMoved = await local.MoveHomesAsync(self, known, step.Moves, leadershipEnded);
                if (step.Phase != failover.Phase)
                {
                    var advanced = local.ReadFailovers().With(self, failover with { Phase = step.Phase });
                    await local.StoreAsync(advanced, leadershipEnded);
                }

                if (hasMoved || step.Phase != failover.Phase)
                {
                    local.Wake();
                    return;
                }
            }

            await RecordDrainedAsync(known, leadershipEnded);
            await HandBackLeftoversAsync(known, leadershipEnded);
        }
        catch (LinkException changed) when (changed.Reason == LinkReason.Starting)
        {
            // A link or a client has changed what the step was decided by.
            local.Wake();
        }
    }

    /// <summary>Ends the doubt about retries that <see cref="FailoverWindow"/> has after a forced failover.</summary>
    private Task RecordDrainedAsync(KnownFailovers known, CancellationToken leadershipEnded)
    {
        using var rows = local.Store.Read();
        if (known.All.IsEmpty || OwnSite.Read(rows) is not { } self)
        {
            return Task.CompletedTask;
        }

        var drained = known
            .All.Where(one => IsRecorded(one) || new FailoverSteps(local, rows, one, self.Name, linkOf).IsDrained())
            .ToList();
        return drained.TrueForAll(IsRecorded)
            ? Task.CompletedTask
            : local.StoreAsync(known with { Drained = [.. drained] }, leadershipEnded);

        bool IsRecorded(SiteFailover one) =>
            known.Drained?.Any(old => old.Site == one.Site && old.Turn == one.Turn) == true;
    }

    private async Task HandBackLeftoversAsync(KnownFailovers known, CancellationToken leadershipEnded)
    {
        foreach (var failover in known.All.Where(one => known.Taken.Any(home => home.From == one.Site)))
        {
            string self;
            IEnumerable<HomeMove>? moves;
            using (var rows = local.Store.Read())
            {
                self = OwnSite.Read(rows)!.Name;
                moves = new FailoverSteps(local, rows, failover, self, linkOf).FindLeftovers();
            }

            if (moves is not null)
            {
                _ = await local.MoveHomesAsync(self, known, moves, leadershipEnded);
                var rest = known.Taken.RemoveAll(home => home.From == failover.Site);
                await local.StoreAsync(known with { Taken = rest }, leadershipEnded);
            }
        }
    }

    private void LogNewPhases(KnownFailovers known)
    {
        foreach (var one in known.All.Except(_loggedFailovers))
        {
            if (one.Phase != FailoverPhase.Ended || _loggedFailovers.Any(logged => logged.Site == one.Site))
            {
                LogFailover(log, one.Site, one.To, one.Phase);
            }
        }

        _loggedFailovers = [.. known.All];
    }

    [LoggerMessage(2330, LogLevel.Information, "the failover of the site {Site} to {To} is in the phase {Phase}")]
    private static partial void LogFailover(ILogger log, string site, string to, FailoverPhase phase);
}
