namespace RaftCluster.StateMachine;

/// <summary>
/// The key under which a request's outcome is stored, so that a retry is not applied twice. The retention limits travel
/// in the log entry, so that every replica evicts the same outcomes.
/// </summary>
/// <param name="Key">The idempotency key: 1 to 512 bytes of UTF-8.</param>
/// <param name="RequestHash">A hash of the request. A different request with the same key is rejected.</param>
/// <param name="KeepForMs">How long outcomes are kept, in milliseconds by the log's time; at least 1.</param>
/// <param name="KeepAtMost">The maximum number of stored outcomes; at least 1.</param>
public sealed record IdempotencyOptions(string Key, Hash128 RequestHash, long KeepForMs, int KeepAtMost)
{
    /// <summary>The longest key, in bytes of UTF-8.</summary>
    public const int MaximumKeyLength = 512;
}
