using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>GET /v1/locks/{name}</c>: who holds a lock, who waits for it in which order, and what it guards.
/// </summary>
internal static class ReadLock
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem =
            LockPath.Read(call, out var name) ?? call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options);
        return problem is not null ? call.RejectAsync(problem) : ReadPath.RunAsync(call, new LockLookup(name));
    }

    /// <summary>Writes the response, once the read path has found the lock.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.LockFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        var row = found.Row;
        var body = new LockStateBody(
            found.Name,
            row.Holder?.Owner,
            row.Holder?.Lease,
            row.Holder is { } holder ? Instant.Format(holder.Since) : null,
            row.Fence,
            row.Guards,
            row.Waiters.Select(static waiter => new WaiterBody(
                waiter.Owner,
                waiter.Lease,
                Instant.Format(waiter.Since)
            )),
            found.Revision
        );
        return call.EndJsonAsync(body, ResponseJson.Default.LockStateBody);
    }
}

[Described(
    "The state of a lock. If it is not held, owner, lease and since are "
        + "absent, and fence is the last fencing token issued.",
    Name = "LockState"
)]
internal sealed record LockStateBody(
    string Name,
    string? Owner,
    long? Lease,
    [Described(IsTimestamp = true)] string? Since,
    long Fence,
    IEnumerable<Guard> Guard,
    [Described("The waiters, in the order in which they will get the lock.")] IEnumerable<WaiterBody> Waiters,
    long Revision
);

internal sealed record WaiterBody(string Owner, long Lease, [Described(IsTimestamp = true)] string Since);
