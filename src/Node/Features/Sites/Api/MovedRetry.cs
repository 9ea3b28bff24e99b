using RaftCluster.Node.Api;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps a write with an idempotency key from being applied twice when its client moves to another site in a failover.
/// A table without homes stays writable at both sites, so the retry can arrive here before the first attempt has been
/// replicated. Such a write therefore asks the other site for its position, and waits until this site has reached it.
/// </summary>
/// <remarks>
/// A client may mark a write as a retry. That one is rejected if the wait fails. An unmarked write is probably a first
/// attempt, so it waits only briefly, and then proceeds.
/// </remarks>
internal static class MovedRetry
{
    /// <summary>
    /// Both sites write just before a failover and after a failback, while a load balancer moves its clients. For this
    /// many microseconds, that counts as part of the move.
    /// </summary>
    private const long Overlap = 10 * TimeSpan.MicrosecondsPerSecond;

    private static readonly TimeSpan _maxWaitOfFirstAttempt = TimeSpan.FromSeconds(2);

    /// <summary>The failover whose other site a write with an idempotency key must wait for; null for none.</summary>
    public static SiteFailover? FindFailover(RequestContext request)
    {
        if (
            request.Options.IsForwarded
            || request.Node.Sites.Sessions is not SiteSessions { Self: { } self } sessions
            || string.Equals(request.Repeat, "false", StringComparison.OrdinalIgnoreCase)
        )
        {
            return null;
        }

        var known = sessions.Failovers;
        foreach (var failover in known.All)
        {
            if (failover.PartnerOf(self.Name) is not null)
            {
                return MayOvertake(request, known, failover, isStandbySite: failover.Site == self.Name)
                    ? failover
                    : null;
            }
        }

        return null;
    }

    /// <summary>Waits for the other site, and then serves the write. Returns null if its tables need no wait.</summary>
    public static Task? TryServe(
        RequestContext request,
        SiteFailover failover,
        IEnumerable<string> tables,
        Func<HomeRoute, IHomeChannel> channelTo
    )
    {
        using var rows = request.ReadRows();
        var partner = failover.Site == request.Node.Sites.Sessions.Self?.Name ? failover.To : failover.Site;
        if (SiteRow.Read(rows, partner) is not { } site)
        {
            return null;
        }

        var table = tables.FirstOrDefault(name =>
            request.Node.Definitions.Find(rows, name, rows.Position.Revision)?.Definition
                is { Homes.IsEmpty: true } found
            && found.Sites.Contains(site.Name)
        );
        return table is null ? null : WaitAndServeAsync(request, site, table, failover.IsMoving, channelTo);
    }

    /// <summary>An arbitrary row, which is read only for the session token in the response.</summary>
    public static HomeRoute AnyRow(string table) => new(table, "-"u8.ToArray(), DefinitionRevision: 0);

    /// <summary>Adds a site's position to the request's session, by a read of the channel's row.</summary>
    public static async Task<HomeReply> QueryPositionAsync(
        RequestContext request,
        SiteRow site,
        IHomeChannel channel,
        Deadline deadline
    )
    {
        var (options, clientSession) = (request.Options, request.Options.OtherSites);
        options.OtherSites = null;
        var reply = await channel.QueryRowAsync(site, withVersion: false, deadline);
        var responder = options.OtherSites;
        options.OtherSites = OtherSites.With(responder?.Text ?? "", clientSession);
        return
            reply.Outcome is HomeOutcome.Done or HomeOutcome.Absent && responder?.Positions[0].FirstId != site.FirstId
            ? new HomeReply(HomeOutcome.Other, "at whose address another server responds")
            : reply;
    }

    /// <summary>
    /// Whether the write may have overtaken its first attempt. An unmarked write counts only at the site to which
    /// clients are moving: the active site in a failover, and the standby in a failback.
    /// </summary>
    private static bool MayOvertake(
        RequestContext request,
        KnownFailovers known,
        SiteFailover failover,
        bool isStandbySite
    )
    {
        var now = SitePageBuilder.Now(request.Node.Consensus.Clock);
        var isKnownRetry = SiteAttempts.IsRetry(request);
        if (isKnownRetry && failover.Phase >= FailoverPhase.Returned)
        {
            using var rows = request.ReadRows();
            return FailoverWindow.Read(rows).Covers(default, now);
        }

        return failover.Phase switch
        {
            FailoverPhase.Preparing => !isStandbySite && (isKnownRetry || Math.Abs(now - failover.Turn) < Overlap),
            FailoverPhase.Stopping or FailoverPhase.Stopped => !failover.IsForced && known.StandbyOf is null,
            // A standby that is ready may serve again by the time that the write is applied.
            FailoverPhase.Ready or FailoverPhase.Returned => isStandbySite,
            FailoverPhase.Ended => isStandbySite && Math.Abs(now - known.ChangedAt) < Overlap,
            _ => false,
        };
    }

    private static async Task WaitAndServeAsync(
        RequestContext request,
        SiteRow site,
        string table,
        bool isMoving,
        Func<HomeRoute, IHomeChannel> channelTo
    )
    {
        var channel = channelTo(AnyRow(table));
        var (node, options) = (request.Node, request.Options);
        var (clientSession, timeout, startedAt) = (options.OtherSites, options.Wait, node.Time.GetTimestamp());
        var isKnownRetry = SiteAttempts.IsRetry(request);
        var limit = isKnownRetry || timeout / 2 < _maxWaitOfFirstAttempt ? timeout / 2 : _maxWaitOfFirstAttempt;
        using var deadline = Deadline.Start(limit, node.Time);
        var reply = await QueryPositionAsync(request, site, channel, deadline);

        // Once the failback has ended, this site must serve without the other one.
        var problem =
            isMoving && reply.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent)
                ? HomeWrite.HomeUnavailableError(
                    $"during a failover, this write must wait for the site {site.Name}, {reply.Why}; nothing was done"
                )
                : await node.Sites.Sessions.WaitAsync(request, [table], limit - Waited());
        // The write continues with the client's own session, and with the time that is left.
        (options.OtherSites, options.Wait) = (clientSession, timeout - Waited());
        var isInterrupted = request.Aborted.IsCancellationRequested || node.Health.Ending.IsCancellationRequested;
        var mayProceed = problem is null || (!isKnownRetry && !isInterrupted && request.IsStillAuthorized);
        await (mayProceed ? channel.RespondLocallyAsync() : request.RejectAsync(problem!));

        TimeSpan Waited() => TimeSpan.FromTicks(Math.Min(node.Time.GetElapsedTime(startedAt).Ticks, limit.Ticks));
    }
}
