using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Locks;

// The response to acquiring a lock. Fence is a number that rises with each grant. The holder sends it with its writes,
// so that those of a former holder can be rejected.
[Described(Name = "LockHeld")]
internal sealed record LockHeldBody(
    string Name,
    string Owner,
    long Fence,
    long Lease,
    [Described("How long the lock stays held without a keep-alive of its lease.", IsDuration = true)] string Ttl,
    [Described(IsTimestamp = true)] string Since,
    long Revision
);
