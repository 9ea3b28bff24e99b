using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps a retry from counting twice in a table that has sums and no homes. Any site of the table may have applied the
/// first attempt, and sums add both attempts up. So a retry whose outcome is not here waits for all that those sites
/// have written. If it can't get that, its outcome is unknown.
/// </summary>
/// <remarks>
/// Only a marked retry waits: one that the client sends with <c>Idempotency-Repeat: true</c>. A site's writes arrive
/// with receipts, the records of their idempotency keys, by which this site then recognizes the retry.
/// </remarks>
internal sealed class SumRetry(RequestContext request, List<(SiteRow Site, string Table)> writers)
{
    /// <summary>Whether this is a marked retry at a site. It spares other writes the cost of <c>Find</c>.</summary>
    public static bool IsCandidate(RequestContext request) =>
        SiteAttempts.IsRetry(request) && !request.Options.IsForwarded && request.Node.Sites.Sessions.Self is not null;

    /// <summary>Returns null if a write of these tables need not wait.</summary>
    public static SumRetry? Find(RequestContext request, IEnumerable<string> written)
    {
        using var rows = request.ReadRows();
        var (self, failovers) = (request.Node.Sites.Sessions.Self?.Name, KnownFailovers.Read(rows));
        var writers = new List<(SiteRow Site, string Table)>();
        foreach (var name in written.Distinct())
        {
            if (request.Node.Definitions.Find(rows, name, rows.Position.Revision)?.Definition is not { } table)
            {
                continue;
            }

            // The home of one row applies the whole request, and recognizes its retries.
            if (!table.Homes.IsEmpty)
            {
                return null;
            }

            // MovedRetry and the state machine know when a standby's last writes are still missing.
            writers.AddRange(
                table
                    .Sites.Where(site =>
                        site != self && MergeDefinition.HasSums(table) && failovers.OfStandby(site, table) is null
                    )
                    .Select(site => SiteRow.Read(rows, site))
                    .OfType<SiteRow>()
                    .Select(site => (site, name))
            );
        }

        return writers.Count == 0 ? null : new(request, writers);
    }

    /// <summary>Waits for the other sites' writes, for at most half of the request's timeout.</summary>
    /// <param name="keys">The write's idempotency keys; null if it has none, and so nothing to wait for.</param>
    /// <returns>The error; null if the retry may go on.</returns>
    public async Task<Problem?> WaitAsync(HomeIdempotencyKeys? keys, Func<HomeRoute, IHomeChannel> channelTo)
    {
        var (node, options) = (request.Node, request.Options);
        var (clientSession, timeout, startedAt) = (options.OtherSites, options.Wait, node.Time.GetTimestamp());
        using var deadline = Deadline.Start(timeout / 2, node.Time);
        string? missing = null;
        foreach (var (site, table) in writers)
        {
            if (missing is not null || !IsInDoubt())
            {
                break;
            }

            // The query adds the site's position to the session in options.OtherSites, which WaitAsync then waits for.
            var reply = await MovedRetry.QueryPositionAsync(
                request,
                site,
                channelTo(MovedRetry.AnyRow(table)),
                deadline
            );
            var hasArrived =
                reply.Outcome is HomeOutcome.Done or HomeOutcome.Absent
                && await node.Sites.Sessions.WaitAsync(request, [table], (timeout / 2) - Waited()) is null;
            missing = hasArrived ? null : site.Name;
        }

        // The write continues with the client's own session, and with the time that is left.
        (options.OtherSites, options.Wait) = (clientSession, timeout - Waited());
        return !request.IsStillAuthorized ? Authenticator.NoLongerAuthorized
            : missing is not null && IsInDoubt() ? Rejections.InDoubt(missing)
            : null;

        bool IsInDoubt() => keys?.WasDecidedLocally(node) == false;

        TimeSpan Waited() => TimeSpan.FromTicks(Math.Min(node.Time.GetElapsedTime(startedAt).Ticks, timeout.Ticks / 2));
    }
}
