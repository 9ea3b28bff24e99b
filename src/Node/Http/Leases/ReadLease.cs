using System.Text;
using System.Text.Unicode;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Leases;

/// <summary>
/// <c>GET /v1/leases/{id}</c>: a lease with its rows, its locks and its remaining time, which only the leader knows.
/// </summary>
internal static class ReadLease
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem =
            LeasePath.Read(call, out var id) ?? call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options);
        return problem is not null ? call.RejectAsync(problem) : LeaseRequests.ReadAsync(call, id);
    }

    /// <summary>Writes the response. Locks are rows of a system table, and are listed separately, by name.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.LeaseFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        var (_, id, lease, remaining, rows, hasMore) = found;
        var body = new LeaseStateBody(
            id,
            IdText: ExactJson.TextOf(id),
            LeasePath.FormatTtl(lease.TtlMs),
            (long)remaining.TotalMilliseconds,
            lease.Owner,
            rows.Where(row => row.Table != SystemTables.Locks).Select(LeasedRowBody.Of),
            rows.Where(row => row.Table == SystemTables.Locks).Select(row => Encoding.UTF8.GetString(row.Key.Span)),
            hasMore
        );
        return call.EndJsonAsync(body, ResponseJson.Default.LeaseStateBody);
    }
}

[Described(Name = "LeaseState")]
internal sealed record LeaseStateBody(
    long Id,
    [Described(CommonSpec.IdText)] string? IdText,
    [Described(IsDuration = true)] string Ttl,
    long RemainingMs,
    string? Owner,
    IEnumerable<LeasedRowBody> Rows,
    IEnumerable<string> Locks,
    [Described("Whether the lease has more rows and locks than the 1,000 that are listed.")] bool More
);

/// <summary>A row on the lease. A key that is not UTF-8 is also given as base64.</summary>
internal sealed record LeasedRowBody(string Table, string Key, [Described(CommonSpec.Key64Text)] byte[]? Key64)
{
    public static LeasedRowBody Of(RowName row) =>
        new(row.Table, Encoding.UTF8.GetString(row.Key.Span), Utf8.IsValid(row.Key.Span) ? null : row.Key.ToArray());
}
