namespace RaftCluster.StateMachine.Replay;

/// <summary>A transaction as a change log recorded it, without its changes.</summary>
/// <param name="Time">The leader's timestamp, in microseconds since 1970 (UTC).</param>
public readonly record struct RecordedTransaction(long Revision, long Term, long Index, long Time);

/// <summary>
/// The metadata of a written row version. It can't be derived from the previous version, because a row that is removed
/// and recreated in one transaction starts again at version 1.
/// </summary>
/// <param name="Created">The revision that created the row.</param>
/// <param name="Version">How often it was written since.</param>
/// <param name="Lease">The lease that it is on; 0 for none.</param>
public readonly record struct RecordedVersion(long Created, long Version, long Lease);

/// <summary>
/// The recorded transactions do not continue the store's history: they belong to a different history, or there is a
/// gap.
/// </summary>
public sealed class HistoryMismatchException(string message) : Exception(message);
