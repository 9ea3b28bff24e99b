using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>GET /v1/leases</c> and <c>HEAD</c>: all leases page by page, or some by their ids.</summary>
internal static class ReadLeases
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var (ids, start, limit) = (call.Query.Take("ids"), call.Query.Take("start"), call.Query.Take("limit"));
        if ((call.Query.RefuseRest("ids", "start", "limit") ?? LeasePath.RefuseOptions(call.Options)) is { } problem)
        {
            return call.RefuseAsync(problem);
        }

        var first = start is null ? null : Numbers.Read(start, 1, long.MaxValue);
        if (start is not null && first is null)
        {
            return call.RefuseAsync(Problem.Malformed("start", "start is no lease: a whole number from 1 is expected"));
        }

        if ((limit is null ? LeaseListing.MostAtOnce : Numbers.Read(limit, 1, LeaseListing.MostAtOnce)) is not { } most)
        {
            return call.RefuseAsync(
                Problem.Malformed("limit", $"limit is a whole number from 1 to {LeaseListing.MostAtOnce}"));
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
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", page.Revision);
            json.WriteStartArray("items");
            foreach (var lease in page.Items)
            {
                json.WriteStartObject();
                ExactJson.WriteId(json, "id", lease.Id);
                json.WriteString("ttl", LeasePath.Show(lease.TtlMs));
                json.WriteNumber("remainingMs", lease.RemainingMs);
                if (lease.Owner is not null)
                {
                    json.WriteString("owner", lease.Owner);
                }

                json.WriteEndObject();
            }

            json.WriteEndArray();
            if (page.Next is { } next)
            {
                json.WriteString("next", next.ToString(CultureInfo.InvariantCulture));
            }
        });
    }

    /// <summary>The milliseconds that the leases of an answer's rows have left, by their ids.</summary>
    /// <param name="call">The read.</param>
    /// <param name="ids">The leases.</param>
    /// <param name="revision">A revision by which all of them were made.</param>
    public static ValueTask<Dictionary<long, long>> TimesAsync(Call call, IEnumerable<long> ids, long revision) =>
        call.Api.LeaseTimes.OfAsync(
            call,
            ids,
            revision,
            (leader, some, end) =>
                call.Api.Forwarder.AskAsync(leader, $"/v1/leases?ids={string.Join(',', some)}", end));
}
