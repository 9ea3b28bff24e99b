using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// Parses a request to acquire a lock. Its guards are key prefixes that only the lock's holder may write.
/// </summary>
internal static class LockRequest
{
    private const string DefaultTtl = "10s";

    /// <summary>Parses the request, and chooses an owner if it names none.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(Call call, out Operation.AcquireLock acquire, out TimeSpan wait)
    {
        var options = call.Options;
        wait = options.WaitParameter ?? TimeSpan.Zero;
        var owner = call.Query.Take("owner");
        var nameProblem = LockPath.Read(call, out var name);
        var ttlProblem = LeaseChecks.ReadTtl(call.Query.Take("ttl") ?? DefaultTtl, out var ttl);
        var guardProblem = LockRequests.BindGuards(
            call.Api,
            name,
            call.Query.TakeAll("guard"),
            call.Query.Take("guard-table"),
            out var guards
        );

        // Each check has returned its error or null. The first error is reported.
        var problem =
            nameProblem
            ?? ttlProblem
            ?? (owner is null ? null : LeaseChecks.CheckOwner(owner))
            ?? guardProblem
            ?? call.Query.RejectUnknown("ttl", "owner", "guard", "guard-table")
            ?? LeasePath.RejectOptions(options);
        if (problem is null && options.WaitParameter is not null && !options.IsForwarded)
        {
            // The parameter wait is the time to wait for the lock. The request's timeout adds the node's usual one, for
            // the commit. A forwarded request already has that sum, from the node that forwarded it.
            var timeout = wait + call.Api.Options.Wait;
            options.Wait = timeout < RequestOptions.MaxWait ? timeout : RequestOptions.MaxWait;
        }

        acquire = new Operation.AcquireLock(
            name,
            owner ?? (problem is null ? NewOwner(call) : ""),
            ttl,
            Queue: wait > TimeSpan.Zero,
            guards
        );
        return problem;
    }

    /// <summary>Whether the request's owner already holds the lock, or has a position in its queue.</summary>
    public static bool IsRenewal(Call call)
    {
        var named = Array.Find(call.Query.Remaining(), static parameter => parameter.Name == "owner").Value;
        return (named ?? call.Options.IdempotencyKey) is { } owner
            && LockPath.Read(call, out var name) is null
            && LockRequests.HoldsOrWaits(call, name, owner);
    }

    /// <summary>
    /// The owner for a request that names none, by which it finds its position in the queue again. It is the
    /// idempotency key, which a retry repeats, or else a new id that is forwarded to the leader.
    /// </summary>
    private static string NewOwner(Call call)
    {
        if (call.Options.IdempotencyKey is { } key)
        {
            return key;
        }

        var owner = Guid.CreateVersion7(call.Api.Time.GetUtcNow()).ToString();
        call.AddForwardedParameter("owner", owner);
        return owner;
    }
}
