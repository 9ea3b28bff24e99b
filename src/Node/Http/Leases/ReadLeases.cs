using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>GET /v1/leases</c> and <c>HEAD</c>: all leases page by page, or some by their ids.</summary>
internal static class ReadLeases
{
    /// <summary>Handles the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var ids = call.Query.Take("ids");
var start = call.Query.Take("start");
var limit = call.Query.Take("limit");
        if ((call.Query.RefuseRest("ids", "start", "limit") ?? LeasePath.RefuseOptions(call.Options)) is { } problem)
        {
            return call.RefuseAsync(problem);
        }

        var first = start is null ? null : Numbers.Read(start, 1, long.MaxValue);
        if (start is not null && first is null)
        {
            return call.RefuseAsync(Problem.Malformed("start", "start is not a lease: an integer from 1 is expected"));
        }

        if ((limit is null ? LeaseListing.MostAtOnce : Numbers.Read(limit, 1, LeaseListing.MostAtOnce)) is not { } most)
        {
            return call.RefuseAsync(
                Problem.Malformed("limit", $"limit is an integer from 1 to {LeaseListing.MostAtOnce}"));
        }

        if (ids is null)
        {
            return LeaseListing.PageAsync(call, first, (int)most);
        }

        var some = ids.Split(',').Select(static id => Numbers.Read(id, 1, long.MaxValue) ?? 0).ToHashSet();
        return some.Contains(0) || some.Count > LeaseListing.MostIds || (start ?? limit) is not null
            ? call.RefuseAsync(Problem.Malformed(
                "ids",
                $"ids are 1 to {LeaseListing.MostIds} leases with commas between them, and go without start and limit"))
            : LeaseListing.SomeAsync(call, some);
    }

    public static ValueTask ShowAsync(Call call, Result.LeasesListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Revision);
        var items = page.Items.Select(static lease => new ListedLeaseBody(
            lease.Id, ExactJson.TextOf(lease.Id), LeasePath.Show(lease.TtlMs), lease.RemainingMs, lease.Owner));
        var next = page.Next?.ToString(CultureInfo.InvariantCulture);
        return AnswerJson.EndAsync(call, new(page.Revision, items, next), AnswerJson.Default.LeaseListBody);
    }

    /// <summary>Returns the remaining milliseconds of the leases of a response's rows, by lease id.</summary>
    /// <param name="call">The read.</param>
    /// <param name="ids">The leases.</param>
    /// <param name="revision">A revision by which all of them were created.</param>
    public static ValueTask<Dictionary<long, long>> TimesAsync(Call call, IEnumerable<long> ids, long revision) =>
        call.Api.LeaseTimes.OfAsync(
            call,
            ids,
            revision,
            (leader, some, end) =>
                call.Api.Forwarder.AskAsync(leader, $"/v1/leases?ids={string.Join(',', some)}", end));
}

[Described(Name = "LeaseList")]
internal sealed record LeaseListBody(
    long Revision,
    IEnumerable<ListedLeaseBody> Items,
    [Described("The start of the next page; absent on the last one.")] string? Next);

internal sealed record ListedLeaseBody(
    long Id,
    [Described(CommonSpec.IdText)] string? IdText,
    [Described(IsDuration = true)] string Ttl,
    long RemainingMs,
    string? Owner);
