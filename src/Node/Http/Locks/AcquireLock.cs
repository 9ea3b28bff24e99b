using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>PUT /v1/locks/{name}</c>: takes a lock, or waits for it. The place in its queue is replicated; the open request
/// keeps it, and on whatever node the same owner asks again, it goes on from there. Who asks again for what it holds gives
/// a keep-alive with that, and under whatever key it asks, it is told what is true now.
/// </summary>
internal static class AcquireLock
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call) =>
        LockRequest.Read(call, out var acquire, out var wait) is { } problem ? call.RefuseAsync(problem) : LockRequests.AcquireAsync(call, acquire, wait);
}
