using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>GET /v1/leases</c> and <c>HEAD</c>: all leases page by page, or some by their ids.</summary>
internal static class ReadLeases
{
    public static ValueTask RespondAsync(Call call)
    {
        var ids = call.Query.Take("ids");
        var start = call.Query.Take("start");
        var limit = call.Query.Take("limit");
        if ((call.Query.RejectUnknown("ids", "start", "limit") ?? LeasePath.RejectOptions(call.Options)) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        // Numbers.Read returns null unless the text is an integer within the two bounds.
        var first = start is null ? null : Numbers.Read(start, 1, long.MaxValue);
        if (start is not null && first is null)
        {
            return call.RejectAsync(
                Problem.Malformed("start", "start must be a lease id, which is a positive integer")
            );
        }

        var pageSize = limit is null ? LeaseListing.MaxPageSize : Numbers.Read(limit, 1, LeaseListing.MaxPageSize);
        if (pageSize is not { } max)
        {
            return call.RejectAsync(
                Problem.Malformed("limit", $"limit must be an integer from 1 to {LeaseListing.MaxPageSize}")
            );
        }

        return ids is null
            ? LeaseListing.PageAsync(call, first, (int)max)
            : ListByIdsAsync(call, ids, hasPaging: start is not null || limit is not null);
    }

    private static ValueTask ListByIdsAsync(Call call, string ids, bool hasPaging)
    {
        // An invalid id becomes 0, which no lease has.
        var leaseIds = ids.Split(',').Select(static id => Numbers.Read(id, 1, long.MaxValue) ?? 0).ToHashSet();
        if (leaseIds.Contains(0) || leaseIds.Count > LeaseListing.MaxIds || hasPaging)
        {
            return call.RejectAsync(
                Problem.Malformed(
                    "ids",
                    $"ids must be a comma-separated list of 1 to {LeaseListing.MaxIds} "
                        + "lease ids, and can't be combined with start or limit"
                )
            );
        }

        return LeaseListing.ByIdsAsync(call, leaseIds);
    }

    public static ValueTask WriteResponseAsync(Call call, Result.LeasesListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Revision);
        var items = page.Items.Select(static lease => new ListedLeaseBody(
            lease.Id,
            ExactJson.TextOf(lease.Id),
            LeasePath.FormatTtl(lease.TtlMs),
            lease.RemainingMs,
            lease.Owner
        ));
        var next = page.Next?.ToString(CultureInfo.InvariantCulture);
        return call.EndJsonAsync(new(page.Revision, items, next), ResponseJson.Default.LeaseListBody);
    }

    /// <summary>
    /// Returns the remaining milliseconds of the leases of a response's rows, by lease id. Only the leader knows them,
    /// so a follower queries it. Leases whose time is unknown are omitted.
    /// </summary>
    /// <param name="revision">A revision by which all of them were created.</param>
    public static ValueTask<Dictionary<long, long>> TimesAsync(Call call, IEnumerable<long> ids, long revision) =>
        call.Api.LeaseTimes.GetAsync(
            call,
            ids,
            revision,
            (leader, leaseIds, end) =>
                call.Api.Forwarder.QueryAsync(leader, $"/v1/leases?ids={string.Join(',', leaseIds)}", end)
        );
}

[Described(Name = "LeaseList")]
internal sealed record LeaseListBody(
    long Revision,
    IEnumerable<ListedLeaseBody> Items,
    [Described("The start of the next page; absent on the last one.")] string? Next
);

internal sealed record ListedLeaseBody(
    long Id,
    [Described(CommonSpec.IdText)] string? IdText,
    [Described(IsDuration = true)] string Ttl,
    long RemainingMs,
    string? Owner
);
