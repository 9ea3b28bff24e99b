using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Locks;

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
