using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A table without homes stays writable during a failover, so a retry can reach this site before the rows and the
/// receipt of its first attempt. Such a retry waits for all that the failover's other site has written so far.
/// </summary>
internal static class MovedRetry
{
    /// <summary>Returns null if the retry need not wait.</summary>
    public static Task? TryServe(Call call, IEnumerable<string> tables, Func<ValueTask> serve)
    {
        if (
            call.Options.IsForwarded
            || call.Api.Sites.Sessions.Self is not { } self
            || !PageFeatures.Of(self.Format).Receipts
        )
        {
            return null;
        }

        using var rows = call.ReadRows();
        var known = KnownFailovers.Read(rows);
        var failover = known.All.FirstOrDefault(one => one.PartnerOf(self.Name) is not null);
        var mayOvertake = failover?.Phase switch
        {
            FailoverPhase.Stopping or FailoverPhase.Stopped => !failover.IsForced && known.StandbyOf is null,
            >= FailoverPhase.Returned => FailoverWindow
                .Read(rows)
                .Covers(default, SitePageBuilder.Now(call.Api.Consensus.Clock)),
            _ => false,
        };
        if (!mayOvertake || SiteRow.Read(rows, failover!.PartnerOf(self.Name)!) is not { } site)
        {
            return null;
        }

        var table = tables.FirstOrDefault(name =>
            call.Api.Definitions.Find(rows, name, rows.Position.Revision)?.Definition is { Homes.IsEmpty: true } found
            && found.Sites.Contains(site.Name)
        );
        return table is null ? null : WaitAndServeAsync(call, site, table, failover.IsMoving, serve);
    }

    private static async Task WaitAndServeAsync(
        Call call,
        SiteRow site,
        string table,
        bool isMoving,
        Func<ValueTask> serve
    )
    {
        // A read of any row adds that site's position to the request's session.
        var channel = new HomeChannel(call, new HomeRoute(table, "-"u8.ToArray(), DefinitionRevision: 0), [], serve);
        var seen = call.Options.OtherSites;
        using var deadline = Deadline.Start(call.Options.Wait / 2, call.Api.Time);
        var reply = await channel.QueryRowAsync(site, withVersion: false, deadline);

        // Once the failback has ended, this site must serve without the other one.
        var problem =
            isMoving && reply.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent)
                ? HomeWrite.HomeUnavailableError(
                    $"this retry must wait for the site {site.Name}, {reply.Why}; nothing was done"
                )
                : await call.Api.Sites.Sessions.WaitAsync(call, [table]);
        call.Options.OtherSites = seen;
        await (problem is null ? serve() : call.RejectAsync(problem));
    }
}
