using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

internal enum FailoverKind
{
    Planned,
    Forced,
    Failback,
}

/// <summary>
/// Begins a site's failover to this one, or its failback. It only stores the first phase, and the leaders of both sites
/// do the rest. So a caller may go away, or repeat the request.
/// </summary>
internal sealed class FailoverWrite(string site, FailoverKind kind) : Write
{
    /// <summary>The row is short, and a low disk must not prevent a failover.</summary>
    public override bool FreesHistory => true;

    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        // A step of a failover may write the row first.
        var decision = await base.DecideAsync(request, key, deadline);
        while (
            decision.Proposal is Proposal.Done { Outcome: Outcome.Transacted { Succeeded: false } }
            && !deadline.IsExpired
        )
        {
            decision = await base.DecideAsync(request, key: null, deadline);
        }

        return decision;
    }

    protected override bool IgnoresReplay(Outcome first) => first is Outcome.Transacted { Succeeded: false };

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var self = OwnSite.Read(rows)?.Name;
        if (self is null || (site != self && !FailoverSteps.IsKnown(rows, request.Node.Definitions, site)))
        {
            return Plan.Reject(SiteRemoval.Absent(site));
        }

        var known = KnownFailovers.Read(rows);
        var (failover, why) =
            kind == FailoverKind.Failback ? FailBack(known, self) : FailOver(request, rows, known, self);
        return failover is null
            ? Plan.Reject(new Problem(ProblemCode.Conflict, $"{why}; nothing was done"))
            : Plan.Propose(EntryCodec.EncodeTransaction(known.With(self, failover).ToConditionalWrite()));
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        request.Node.Get<SiteService>().Wake();
        return outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Written written] } done => new Result.Written(
                done.Revision,
                written.Version,
                Existed: true
            ),
            Outcome.Transacted => new Result.Rejected(
                new Problem(
                    ProblemCode.Conflict,
                    "the failover's state was repeatedly changed concurrently; nothing was done"
                )
                {
                    Retryable = true,
                }
            ),
            _ => throw Expect.Unhandled(outcome),
        };
    }

    private (SiteFailover? Failover, string? WhyNot) FailOver(
        RequestContext request,
        IRowReader rows,
        KnownFailovers known,
        string self
    )
    {
        if (site == self)
        {
            return (null, $"{site} is this site: run the failover at the site that takes over");
        }

        var now = SitePageBuilder.Now(request.Node.Consensus.Clock);
        var turn = known.All.Select(static one => one.Turn + 1).Append(now).Max();
        if (kind == FailoverKind.Forced)
        {
            if (
                known.Of(site) is { IsStandby: true, To: var active }
                && active != self
                && known.Of(active) is not { IsStandby: true }
                && FailoverSteps.IsKnown(rows, request.Node.Definitions, active)
            )
            {
                return (
                    null,
                    $"{site} has already failed over to {active}. Take its remaining homes with 'raftctl table home "
                        + $"--force'. If {active} is lost too, force its failover first"
                );
            }

            return (new SiteFailover(site, self, turn, FailoverPhase.Stopping, IsForced: true), null);
        }

        if (known.Of(self) is { } own)
        {
            return (null, $"this site has failed over to {own.To}: run 'raftctl site failback {self}' first");
        }

        var link = request.Node.Get<SiteService>().LinkOf(site);
        return known.Of(site) switch
        {
            { } other when other.To != self => (
                null,
                $"{site} has failed over to {other.To}: fail it back there first"
            ),
            { Phase: <= FailoverPhase.Standby } running => (running, null),
            // This cancels a failback that has not handed the homes back.
            { IsStandby: true } returning => (
                returning with
                {
                    Turn = turn,
                    Phase = PhaseAfterCancelling(returning),
                },
                null
            ),
            _ when SiteRow.Read(rows, site) is not { } row || link?.HasFailed(row) == true => (
                null,
                $"a planned failover needs the link to {site}, which is unavailable: "
                    + $"{link?.Fault?.Message ?? "there is none"}. If that site is lost, add --force, or force=true "
                    + "over HTTP"
            ),
            _ => (new SiteFailover(site, self, turn, FailoverPhase.Preparing, IsForced: false), null),
        };

        // The failback may itself have interrupted the failover, before all homes were here.
        FailoverPhase PhaseAfterCancelling(SiteFailover returning) =>
            request.Node.Definitions.Shared(rows).Any(table => table.Definition.HasHomeAt(returning.Site))
                ? FailoverPhase.Stopping
                : FailoverPhase.Standby;
    }

    private (SiteFailover? Failover, string? WhyNot) FailBack(KnownFailovers known, string self) =>
        known.All.FirstOrDefault(one => one.Site == site) switch
        {
            null => (null, $"{site} has not failed over"),
            { Phase: >= FailoverPhase.Returning } running => (running, null),
            var other when other.PartnerOf(self) is null => (
                null,
                $"{site} has failed over to {other.To}: fail it back there"
            ),
            { Phase: FailoverPhase.Preparing } early when early.To == self => (
                early with
                {
                    Phase = FailoverPhase.Ended,
                },
                null
            ),
            var standby => (standby with { Phase = FailoverPhase.Returning }, null),
        };
}
