using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Http.Locks;

/// <summary><c>GET /v1/locks/{name}</c>: who holds a lock, who waits for it in which order, and what it guards.</summary>
internal static class ReadLock
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = LockPath.Read(call, out var name) ?? call.Query.RefuseRest()
            ?? LeasePath.RefuseOptions(call.Options);
        return problem is not null ? call.RefuseAsync(problem) : ReadPath.RunAsync(call, new LockLookup(name));
    }

    public static ValueTask ShowAsync(Call call, Result.LockFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        return call.EndJsonAsync(json => Write(json, found.Name, found.Row, found.Revision));
    }

    /// <summary>Writes who holds a lock, and what it guards.</summary>
    internal static void WriteHolding(Utf8JsonWriter json, string name, LockRow row)
    {
        json.WriteString("name", name);
        if (row.Holder is { } holder)
        {
            json.WriteString("owner", holder.Owner);
            json.WriteNumber("lease", holder.Lease);
            json.WriteString("since", Instant.Show(holder.Since));
        }

        json.WriteNumber("fence", row.Fence);
        json.WriteStartArray("guard");
        foreach (var guard in row.Guards)
        {
            json.WriteStartObject();
            json.WriteString("table", guard.Table);
            json.WriteString("prefix", guard.Prefix);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, string name, LockRow row, long revision)
    {
        WriteHolding(json, name, row);
        json.WriteStartArray("waiters");
        foreach (var waiter in row.Waiters)
        {
            json.WriteStartObject();
            json.WriteString("owner", waiter.Owner);
            json.WriteNumber("lease", waiter.Lease);
            json.WriteString("since", Instant.Show(waiter.Since));
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteNumber("revision", revision);
    }
}
