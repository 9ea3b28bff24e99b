using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>Turns the result of a write into status, headers and body.</summary>
internal static class ResultAnswers
{
    /// <summary>Answers with a result.</summary>
    public static ValueTask ShowAsync(Call call, Result result) => result switch
    {
        Result.Written written => RowAnswers.WrittenAsync(call, written.Revision, written.Version, written.Lease, written.WasThere),
        Result.Transacted transacted => ShowAsync(call, transacted),
        Result.Deleted deleted => RowAnswers.DeletedAsync(call, deleted.Revision),
        Result.Refused refused => call.RefuseAsync(refused.Problem),
        Result.Accepted accepted => ShowAsync(call, accepted),
        Result.Inserted inserted => ShowAsync(call, inserted),
        Result.RangeDeleted deleted => RowAnswers.DeletedAsync(call, deleted.Revision, deleted.Count),
        Result.Dropped dropped => OkAsync(call, dropped.Revision, $"\"deleted\":true,\"rows\":{dropped.Rows}"),
        Result.LeaseGranted granted => ShowAsync(call, granted),
        Result.LockHeld held => ShowAsync(call, held),
        Result.LockReleased released => OkAsync(call, released.Revision, "\"released\":true"),
        Result.Compacted compacted => OkAsync(call, compacted.Revision, $"\"oldestRevision\":{compacted.OldestRevision}"),
        Result.TokenMade made => ShowAsync(call, made),
        Result.Pending pending => AwaitAsync(call, pending),
        Result.Again => default,
        Result.NotLeader => Forwards.RefuseAsync(call),
        Result.Abandoned => AbortAsync(call),
        _ => throw new InvariantException($"no answer for {result}"),
    };

    private static async ValueTask AwaitAsync(Call call, Result.Pending pending) => await ShowAsync(call, await pending.Final);

    private static ValueTask AbortAsync(Call call)
    {
        call.Abort();
        return default;
    }

    private static ValueTask OkAsync(Call call, long revision, string members)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync($"{{\"revision\":{revision},{members}}}");
    }

    private static ValueTask ShowAsync(Call call, Result.Transacted transacted)
    {
        using var rows = call.Api.Store.Read();
        return Transact.ShowAsync(call, transacted, rows);
    }

    private static ValueTask ShowAsync(Call call, Result.Inserted made)
    {
        // Nothing in such a key needs an escape.
        RowAnswers.SetWritten(call, made.Revision, made.Version);
        call.Response.Headers.Location = $"/v1/tables/{made.Table}/rows/{made.Key}";
        return call.EndJsonAsync($"{{\"revision\":{made.Revision},\"version\":{made.Version},\"key\":\"{made.Key}\"{RowAnswers.Lease(made.Lease)}}}");
    }

    private static ValueTask ShowAsync(Call call, Result.LeaseGranted lease)
    {
        call.SetHeaders(StatusCodes.Status201Created, lease.Revision);
        call.Response.Headers.Location = $"{LeasePath.Root}{lease.Id}";
        return call.EndJsonAsync($"{{{ExactJson.OfId("id", lease.Id)},\"ttl\":\"{LeasePath.Show(lease.TtlMs)}\",\"revision\":{lease.Revision}}}");
    }

    private static ValueTask ShowAsync(Call call, Result.LockHeld held)
    {
        call.SetHeaders(StatusCodes.Status200OK, held.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", held.Name);
            json.WriteString("owner", held.Owner);
            json.WriteNumber("fence", held.Holding.Fence);
            json.WriteNumber("lease", held.Holding.Lease);
            json.WriteString("ttl", Duration.Format(held.Ttl));
            json.WriteString("since", Instant.Show(held.Holding.SinceMicros));
            json.WriteNumber("revision", held.Revision);
        });
    }

    private static ValueTask ShowAsync(Call call, Result.TokenMade made)
    {
        RowAnswers.SetWritten(call, made.Revision, made.Version);
        call.Response.Headers.CacheControl = "no-store";
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", made.Name);
            made.Row.WriteMembers(json);
            json.WriteNumber("revision", made.Revision);
            if (made.Token is not null)
            {
                json.WriteString("token", made.Token);
            }
        });
    }

    /// <summary>On the leader's disk, and no more is promised: the status and a header say so.</summary>
    private static ValueTask ShowAsync(Call call, Result.Accepted accepted)
    {
        call.SetHeaders(StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers["Preference-Applied"] = "respond-async";
        call.Response.Headers[HeaderNames.Durability] = "leader";
        return call.EndJsonAsync($"{{\"accepted\":true,\"index\":{accepted.Index},\"term\":{accepted.Term}}}");
    }
}
