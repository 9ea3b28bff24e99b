using RaftCluster.Node.Api;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A table without homes stays writable during a failover, so a retry can reach this site before the rows and the
/// receipt of its first attempt. Such a retry waits for all that the failover's other site has written so far.
/// </summary>
internal static class MovedRetry
{
    /// <summary>
    /// Both sites write just before a failover and after a failback, while a load balancer moves its clients. For this
    /// many microseconds, that counts as part of the move.
    /// </summary>
    private const long Overlap = 10 * TimeSpan.MicrosecondsPerSecond;

    /// <summary>An unmarked write is usually a first attempt, so it proceeds after this long in any case.</summary>
    private static readonly TimeSpan _maxUnmarkedWait = TimeSpan.FromSeconds(2);

    /// <summary>The failover whose other site a write with an idempotency key must wait for; null for none.</summary>
    public static SiteFailover? FindFailover(RequestContext request)
    {
        if (
            request.Options.IsForwarded
            || request.Node.Sites.Sessions is not SiteSessions { Self: { } self } sessions
            || !PageFeatures.Of(self.Format).Receipts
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
                return MayOvertake(request, known, failover, isOwn: failover.Site == self.Name) ? failover : null;
            }
        }

        return null;
    }

    /// <summary>Returns null if writes of these tables need not wait.</summary>
    public static Task? TryServe(
        RequestContext request,
        SiteFailover failover,
        IEnumerable<string> tables,
        Func<HomeRoute, IHomeChannel> channelTo
    )
    {
        using var rows = request.ReadRows();
        var partner = failover.Site == request.Node.Sites.Sessions.Self?.Name ? failover.To : failover.Site;
        if (SiteRow.Read(rows, partner) is not { } site || !PageFeatures.Of(site.Format).Receipts)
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

    public static HomeRoute AnyRow(string table) => new(table, "-"u8.ToArray(), DefinitionRevision: 0);

    /// <summary>Adds a site's position to the request's session, by a read of the channel's row.</summary>
    public static async Task<HomeReply> QueryPositionAsync(
        RequestContext request,
        SiteRow site,
        IHomeChannel channel,
        Deadline deadline
    )
    {
        var (options, seen) = (request.Options, request.Options.OtherSites);
        options.OtherSites = null;
        var reply = await channel.QueryRowAsync(site, withVersion: false, deadline);
        var responder = options.OtherSites;
        options.OtherSites = OtherSites.With(responder?.Text ?? "", seen);
        return
            reply.Outcome is HomeOutcome.Done or HomeOutcome.Absent && responder?.Positions[0].FirstId != site.FirstId
            ? new HomeReply(HomeOutcome.Other, "at whose address another server responds")
            : reply;
    }

    /// <summary>An unmarked write may be a retry too, but it waits only at the site to which the rows move.</summary>
    private static bool MayOvertake(RequestContext request, KnownFailovers known, SiteFailover failover, bool isOwn)
    {
        var now = SitePageBuilder.Now(request.Node.Consensus.Clock);
        var isMarked = SiteAttempts.IsRetry(request);
        if (isMarked && failover.Phase >= FailoverPhase.Returned)
        {
            using var rows = request.ReadRows();
            return FailoverWindow.Read(rows).Covers(default, now);
        }

        return failover.Phase switch
        {
            FailoverPhase.Preparing => !isOwn && (isMarked || Math.Abs(now - failover.Turn) < Overlap),
            FailoverPhase.Stopping or FailoverPhase.Stopped => !failover.IsForced && known.StandbyOf is null,
            // A standby that is ready may serve again by the time that the write is applied.
            FailoverPhase.Ready or FailoverPhase.Returned => isOwn,
            FailoverPhase.Ended => isOwn && Math.Abs(now - known.ChangedAt) < Overlap,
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
        var (seen, timeout, startedAt) = (options.OtherSites, options.Wait, node.Time.GetTimestamp());
        var isMarked = SiteAttempts.IsRetry(request);
        var limit = isMarked || timeout / 2 < _maxUnmarkedWait ? timeout / 2 : _maxUnmarkedWait;
        using var deadline = Deadline.Start(limit, node.Time);
        var reply = await QueryPositionAsync(request, site, channel, deadline);

        // Once the failback has ended, this site must serve without the other one.
        var problem =
            isMoving && reply.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent)
                ? HomeWrite.HomeUnavailableError(
                    $"during a failover, this write must wait for the site {site.Name}, {reply.Why}; nothing was done"
                )
                : await node.Sites.Sessions.WaitAsync(request, [table], limit - Waited());
        (options.OtherSites, options.Wait) = (seen, timeout - Waited());
        var isInterrupted = request.Aborted.IsCancellationRequested || node.Health.Ending.IsCancellationRequested;
        await (
            problem is not null && (isMarked || isInterrupted || !request.IsStillAuthorized)
                ? request.RejectAsync(problem)
                : channel.RespondLocallyAsync()
        );

        TimeSpan Waited() => TimeSpan.FromTicks(Math.Min(node.Time.GetElapsedTime(startedAt).Ticks, limit.Ticks));
    }
}
