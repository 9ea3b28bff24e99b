using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>PUT /v1/locks/{name}</c>: acquires a lock, or waits for it. The position in the queue is replicated and kept
/// alive by the open request, so the same owner can continue from it on any node. A request for a lock that the owner
/// already holds renews its lease, and always reports the current state, whatever its idempotency key.
/// </summary>
internal static class AcquireLock
{
    public static ValueTask RespondAsync(Call call) =>
        LockRequest.Read(call, out var acquire, out var wait) is { } problem
            ? call.RejectAsync(problem)
            : LockRequests.AcquireAsync(call, acquire, wait);
}
