using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>A lease in a list.</summary>
internal readonly record struct ListedLease(long Id, long TtlMs, long RemainingMs, string? Owner);

/// <summary>Lists leases with their remaining time, which only the leader tracks.</summary>
internal static class LeaseListing
{
    public const int MaxPageSize = 1000;

    /// <summary>The maximum number of ids in one request, so that they fit into its request line.</summary>
    public const int MaxIds = 250;

    /// <summary>
    /// Responds with a page of leases from <paramref name="start"/> on, in the order of the ids as text.
    /// </summary>
    public static ValueTask PageAsync(RequestContext request, long? start, int limit) =>
        RunAsync(request, (request, cancellation) => FindPageAsync(request, start, limit, cancellation));

    /// <summary>
    /// Responds with the remaining times of the given leases. Leadership is not confirmed with a majority: if another
    /// node leads by now, it has given each lease more time than this one reports.
    /// </summary>
    public static ValueTask ByIdsAsync(RequestContext request, IReadOnlyCollection<long> ids) =>
        RunAsync(
            request,
            async (request, cancellation) =>
                await request.Node.Leases.LeadsAsync(cancellation) ? Find(request.Node, ids) : null
        );

    /// <summary>Lists the given leases that exist, without their owners. Call it only on the leader.</summary>
    public static Result.LeasesListed Find(NodeServices node, IEnumerable<long> ids)
    {
        using var view = node.Store.Read();
        var revision = view.Position.Revision;
        var rows = ids.Select(id => LeaseRecord.Find(view, id)).OfType<Row>();
        return new(revision, [.. rows.Select(row => Listed(node, row) with { Owner = null })], Next: null);
    }

    private static async ValueTask<Result?> FindPageAsync(
        RequestContext request,
        long? start,
        int limit,
        CancellationToken cancellation
    )
    {
        // No lease has the id 0. Looking it up only confirms that this node leads.
        if (await request.Node.Leases.GetAsync(0, cancellation) is LeaseResponse.NotLeader)
        {
            return null;
        }

        // The leadership is confirmed, so the response reports a staleness of zero.
        request.IsFresh = true;
        using var view = request.ReadRows();
        var range = start is { } first ? KeyRange.All with { Start = LeaseRecord.KeyOf(first) } : KeyRange.All;
        // Read one lease more, whose id is the start of the next page.
        var rows = LeaseRecord.Range(view, range).Take(limit + 1).ToList();
        return new Result.LeasesListed(
            view.Position.Revision,
            [.. rows.Take(limit).Select(row => Listed(request.Node, row))],
            rows.Count > limit ? LeaseRecord.IdOf(rows[limit].Key.Span) : null
        );
    }

    /// <summary>
    /// Checks the caller's rights, and runs <paramref name="decide"/> on the leader. That returns null if the node
    /// turns out not to lead. A token that is limited to some rows may not list leases.
    /// </summary>
    private static ValueTask RunAsync(
        RequestContext request,
        Func<RequestContext, CancellationToken, ValueTask<Result?>> decide
    ) =>
        request.Caller is { } caller
        && (caller.Require(Right.Read) ?? RequestAccess.CheckLeaseList(caller)) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(request, decide, readsLeases: true);

    private static ListedLease Listed(NodeServices node, Row row)
    {
        var id = LeaseRecord.IdOf(row.Key.Span);
        var lease = LeaseRecord.Read(row.Value.Span);
        return new ListedLease(id, lease.TtlMs, node.Leases.RemainingMs(id, lease.TtlMs), lease.Owner);
    }
}
