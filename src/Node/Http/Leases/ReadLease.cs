using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>GET /v1/leases/{id}</c>: a lease, what is left of it, which the leader alone knows, and what is on it.</summary>
internal static class ReadLease
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = LeasePath.Read(call, out var id) ?? call.Query.RefuseRest()
            ?? LeasePath.RefuseOptions(call.Options);
        return problem is not null
            ? call.RefuseAsync(problem)
            : LeaseRequests.ReadAsync(call, id);
    }

    public static ValueTask ShowAsync(Call call, Result.LeaseFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        return call.EndJsonAsync(json => Write(json, found));
    }

    private static void Write(Utf8JsonWriter json, Result.LeaseFound found)
    {
        var (_, id, lease, remaining, rows, hasMore) = found;
        ExactJson.WriteId(json, "id", id);
        json.WriteString("ttl", LeasePath.Show(lease.TtlMs));
        json.WriteNumber("remainingMs", (long)remaining.TotalMilliseconds);
        if (lease.Owner is not null)
        {
            json.WriteString("owner", lease.Owner);
        }

        json.WriteStartArray("rows");
        foreach (var row in rows.Where(row => row.Table != SystemTables.Locks))
        {
            json.WriteStartObject();
            json.WriteString("table", row.Table);
            ExactJson.WriteKey(json, row.Key.Span);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteStartArray("locks");
        foreach (var row in rows.Where(row => row.Table == SystemTables.Locks))
        {
            json.WriteStringValue(Encoding.UTF8.GetString(row.Key.Span));
        }

        json.WriteEndArray();
        json.WriteBoolean("more", hasMore);
    }
}
