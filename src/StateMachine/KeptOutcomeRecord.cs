namespace RaftCluster.StateMachine;

/// <summary>An outcome that is kept under an idempotency key.</summary>
/// <param name="Time">Since when, in microseconds since 1970 (UTC).</param>
/// <param name="Key">The key.</param>
/// <param name="Record">The outcome, and the hash of the request it came of, as a store keeps them; empty where only the place in the order matters.</param>
public readonly record struct KeptOutcomeRecord(long Time, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Record);
