using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation.Features;

/// <summary>Takes leases, locks and rows with a TTL, and renews them at any node. Most of them expire.</summary>
internal sealed class LeaseClients(LinkedSites sites, LeaseHistory history, World world)
{
    private const int LockCount = 2;

    /// <summary>All leases compete for so many rows, so that rows move from one lease to another.</summary>
    private const int LeasedRowCount = 8;

    private int _names;

    /// <summary>How many writes were acknowledged.</summary>
    public int Written { get; private set; }

    /// <summary>Takes one lease, lock or row, and holds it for some time.</summary>
    public Task HoldOneAsync()
    {
        var ttlMs = (int)world.Between(300, 8000).TotalMilliseconds;
        return world.Random.Next(4) switch
        {
            0 => HoldLeaseAsync(ttlMs),
            1 => HoldRowAsync(ttlMs),
            _ => HoldLockAsync(ttlMs),
        };
    }

    private async Task HoldLeaseAsync(int ttlMs)
    {
        if (await TakeAsync(ttlMs, "POST", "/v1/leases", $$"""{"ttl":"{{ttlMs}}ms"}""") is not (var id, _))
        {
            return;
        }

        await RenewAsync(id, ttlMs, () => PutLeasedRowAsync(world.Chance(0.9) ? id : 0));
        if (world.Chance(0.2))
        {
            history.NoteGivenUp(id);
            await WriteAsync("DELETE", $"/v1/leases/{id}");
        }
    }

    private Task<Reply> PutLeasedRowAsync(long lease)
    {
        var path = $"/v1/kv/{LeaseHistory.LeasedRows}{world.Random.Next(LeasedRowCount)}";
        return WriteAsync("PUT", lease == 0 ? path : $"{path}?lease={lease}", $"{lease}");
    }

    private async Task HoldRowAsync(int ttlMs)
    {
        if (await TakeAsync(ttlMs, "PUT", $"/v1/kv/{LeaseHistory.TtlRows}{++_names}?ttl={ttlMs}ms", "0") is (var id, _))
        {
            await RenewAsync(id, ttlMs, () => Task.CompletedTask);
        }
    }

    private async Task HoldLockAsync(int ttlMs)
    {
        var (name, owner) = ($"lock{world.Random.Next(LockCount)}", $"owner{++_names}");
        var path = $"/v1/locks/{name}?owner={owner}";
        var request = $"{path}&ttl={ttlMs}ms{(world.Chance(0.8) ? "&wait=3s" : "")}";

        // An owner that asks again finds its lock, or its place in the queue.
        var taken = await TakeAsync(ttlMs, "PUT", request);
        while (taken is null && !sites.IsQuiet && world.Chance(0.6))
        {
            taken = await TakeAsync(ttlMs, "PUT", request);
        }

        if (taken is not (var id, var reply))
        {
            return;
        }

        var fence = (long)reply.Json["fence"]!;
        history.NoteHeld(name, fence, owner, id);
        await RenewAsync(id, ttlMs, WriteFencedAsync);
        if (world.Chance(0.6))
        {
            history.NoteGivenUp(id);
            await WriteAsync("DELETE", path);
        }
        else
        {
            // The holder stands still, and then writes although it may have lost the lock.
            await world.DelayAsync(ttlMs / 2.0, ttlMs * 2.0);
            await WriteFencedAsync();
        }

        Task<Reply> WriteFencedAsync() =>
            WriteAsync("PUT", $"/v1/kv/{LeaseHistory.FencedRows}{name}", $"{fence}", $"{name};{fence}");
    }

    /// <summary>Sends a request whose response names a lease.</summary>
    /// <returns>Null unless it was acknowledged.</returns>
    private async Task<(long Lease, Reply Reply)?> TakeAsync(
        int ttlMs,
        string method,
        string target,
        string? json = null
    )
    {
        var until = world.Now + TimeSpan.FromMilliseconds(ttlMs);
        var reply = await WriteAsync(method, target, json);
        if (!reply.IsDone)
        {
            return null;
        }

        var id = (long)(reply.Json["lease"] ?? reply.Json["id"])!;
        history.NotePromise(id, until);
        return (id, reply);
    }

    /// <summary>Works and renews in turn, a few times. Some renewals come at the last moment, or too late.</summary>
    private async Task RenewAsync(long id, int ttlMs, Func<Task> work)
    {
        while (!sites.IsQuiet && world.Chance(0.7))
        {
            await Task.WhenAll(work(), world.DelayAsync(ttlMs / 10.0, ttlMs * 1.1));
            var until = world.Now + TimeSpan.FromMilliseconds(ttlMs);
            var reply = await sites.SendAsync(sites.All[0], "PUT", $"/v1/leases/{id}");
            if (reply.IsDone)
            {
                history.NotePromise(id, until);
            }
            else if (reply.Status == 404)
            {
                history.NoteAbsent(id);
                return;
            }
        }
    }

    private async Task<Reply> WriteAsync(string method, string target, string? json = null, string? fence = null)
    {
        var reply = await sites.SendAsync(sites.All[0], method, target, json, fence: fence);
        Written += reply.IsDone ? 1 : 0;
        return reply;
    }
}
