namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The node's state just before it read a record. A write of that record carries it, because a record that was read too
/// long ago could bring a deleted row back.
/// </summary>
/// <param name="Generation">The counter of tombstone sweeps, which the receiver checks.</param>
/// <param name="SetAsides">The count of <see cref="AbandonedRows.SetAsides"/>, which the sender checks.</param>
internal readonly record struct ReadPoint(long Generation, int SetAsides);
