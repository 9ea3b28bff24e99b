using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>DELETE /v1/locks/{name}</c>: releases a lock, and grants it to the first waiter. The request identifies the grant
/// by its <c>owner</c> or its <c>fence</c> (the grant's number), or releases any with <c>force=true</c>. A lock may
/// guard key prefixes, which only its holder can write. <c>guard=drop</c> ends that too.
/// </summary>
internal static class ReleaseLock
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem = Read(call, out var release) ?? LeasePath.RejectOptions(call.Options);
        return problem is not null
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new LockRelease(release), body: default);
    }

    /// <summary>Parses the request. Each check returns its error or null, and the first error is reported.</summary>
    private static Problem? Read(Call call, out Operation.ReleaseLock release)
    {
        var owner = call.Query.Take("owner");
        var guard = call.Query.TakeAll("guard");
        var fence = 0L;
        var force = false;
        var problem =
            LockPath.Read(call, out var name)
            ?? ReadFence(call, out fence)
            ?? call.Query.TakeFlag("force", out force)
            ?? CheckGuard(guard)
            ?? (owner is null ? null : LeaseChecks.CheckOwner(owner))
            ?? call.Query.RejectUnknown("owner", "fence", "force", "guard");
        var identifiesGrant = owner is not null || fence != 0 || force;
        if (!identifiesGrant)
        {
            problem ??= Problem.Malformed("owner", "specify owner, fence or force=true to say which grant to release");
        }

        release = new Operation.ReleaseLock(name, owner, fence, force, DropGuard: guard.Count > 0);
        return problem;
    }

    /// <summary>Reads the fence that the holder must have. It is 0 if none is specified.</summary>
    private static Problem? ReadFence(Call call, out long fence)
    {
        fence = 0;
        if (call.Query.Take("fence") is not { } text)
        {
            return null;
        }

        fence = Numbers.Read(text, min: 1, max: long.MaxValue) ?? 0;
        return fence == 0
            ? Problem.Malformed("fence", "fence must be a fencing token, which is a positive integer")
            : null;
    }

    private static Problem? CheckGuard(IReadOnlyList<string> guard) =>
        guard is [] or ["drop"]
            ? null
            : Problem.Malformed("guard", "guard must be 'drop' or omitted when releasing a lock");
}
