namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// One request to a member. As a plan, <c>Last</c> and <c>Bytes</c> are upper limits. The sender reads the entries,
/// and sets both to what it has got.
/// </summary>
/// <param name="Previous">The index before its first entry.</param>
/// <param name="Last">The index of its last entry; <paramref name="Previous"/> for a heartbeat.</param>
/// <param name="Committed">The commit index that it carries.</param>
/// <param name="Read">
/// The number of the newest read that began before this request. The reply confirms the leadership for that read and
/// all earlier ones.
/// </param>
/// <param name="Epoch">
/// The window's epoch when the request was planned. It rises each time that probing starts anew.
/// </param>
/// <param name="IsBypass">
/// Whether it is a heartbeat that overtakes the entries in flight, on a connection of its own.
/// </param>
internal readonly record struct Append(
    long Previous,
    long Last,
    int Bytes,
    long Committed,
    long Read,
    int Epoch,
    bool IsBypass
)
{
    /// <summary>Whether it is a bypassing heartbeat that asks how far a feeder has brought the member.</summary>
    public bool IsPoll { get; init; }
}
