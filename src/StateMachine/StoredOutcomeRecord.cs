namespace RaftCluster.StateMachine;

/// <summary>An encoded outcome that is stored under an idempotency key.</summary>
/// <param name="Time">When it was stored, in microseconds since 1970 (UTC).</param>
/// <param name="Record">
/// The outcome and its request's hash, in the stored format; empty if only the position in the order matters.
/// </param>
public readonly record struct StoredOutcomeRecord(long Time, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Record);
