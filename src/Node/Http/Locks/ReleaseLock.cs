using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>DELETE /v1/locks/{name}</c> with <c>owner</c>, <c>fence</c> or <c>force=true</c>: releases a lock, and grants it
/// to the first waiter. With <c>guard=drop</c>, its keys are no longer guarded afterwards.
/// </summary>
internal static class ReleaseLock
{
    /// <summary>Handles the request.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        var problem = Read(call, out var release) ?? LeasePath.RejectOptions(call.Options);
        return problem is not null
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new LockRelease(release), body: default);
    }

    private static Problem? Read(Call call, out Operation.ReleaseLock release)
    {
        var problem = LockPath.Read(call, out var name);
        var owner = call.Query.Take("owner");

        // The fence that the holder must have; 0 if none is specified.
        var number = 0L;
        if (call.Query.Take("fence") is { } fence)
        {
            number = Numbers.Read(fence, 1, long.MaxValue) ?? 0;
            problem ??=
                number == 0 ? Problem.Malformed("fence", "fence is not a fence: an integer from 1 is expected") : null;
        }

        var flagProblem = call.Query.TakeFlag("force", out var force);
        problem ??= flagProblem;
        var guard = call.Query.TakeAll("guard");
        problem ??= guard is [] or ["drop"]
            ? null
            : Problem.Malformed("guard", "guard is 'drop' when a lock is released");
        problem ??= owner is null ? null : LeaseChecks.CheckOwner(owner);
        problem ??= call.Query.RejectUnknown("owner", "fence", "force", "guard");
        problem ??=
            owner is null && number == 0 && !force
                ? Problem.Malformed("owner", "specify owner, fence or force=true to say which grant to release")
                : null;
        release = new Operation.ReleaseLock(name, owner, number, force, DropGuard: guard.Count > 0);
        return problem;
    }
}
