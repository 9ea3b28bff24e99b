using RaftCluster.Node.Api;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A table without homes stays writable during a failover, so a retry can reach this site before the rows and the
/// receipt of its first attempt. Such a retry waits for all that the failover's other site has written so far.
/// </summary>
internal static class MovedRetry
{
    /// <summary>Returns null if the retry need not wait.</summary>
    public static Task? TryServe(
        RequestContext request,
        IEnumerable<string> tables,
        Func<HomeRoute, IHomeChannel> channelTo
    )
    {
        if (
            request.Options.IsForwarded
            || request.Node.Sites.Sessions.Self is not { } self
            || !PageFeatures.Of(self.Format).Receipts
        )
        {
            return null;
        }

        using var rows = request.ReadRows();
        var known = KnownFailovers.Read(rows);
        var failover = known.All.FirstOrDefault(one => one.PartnerOf(self.Name) is not null);
        var mayOvertake = failover?.Phase switch
        {
            FailoverPhase.Stopping or FailoverPhase.Stopped => !failover.IsForced && known.StandbyOf is null,
            >= FailoverPhase.Returned => FailoverWindow
                .Read(rows)
                .Covers(default, SitePageBuilder.Now(request.Node.Consensus.Clock)),
            _ => false,
        };
        if (!mayOvertake || SiteRow.Read(rows, failover!.PartnerOf(self.Name)!) is not { } site)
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

    private static async Task WaitAndServeAsync(
        RequestContext request,
        SiteRow site,
        string table,
        bool isMoving,
        Func<HomeRoute, IHomeChannel> channelTo
    )
    {
        // A read of any row adds that site's position to the request's session.
        var channel = channelTo(new HomeRoute(table, "-"u8.ToArray(), DefinitionRevision: 0));
        var seen = request.Options.OtherSites;
        using var deadline = Deadline.Start(request.Options.Wait / 2, request.Node.Time);
        var reply = await channel.QueryRowAsync(site, withVersion: false, deadline);

        // Once the failback has ended, this site must serve without the other one.
        var problem =
            isMoving && reply.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent)
                ? HomeWrite.HomeUnavailableError(
                    $"this retry must wait for the site {site.Name}, {reply.Why}; nothing was done"
                )
                : await request.Node.Sites.Sessions.WaitAsync(request, [table]);
        request.Options.OtherSites = seen;
        await (problem is null ? channel.RespondLocallyAsync() : request.RejectAsync(problem));
    }
}
