using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// What a <see cref="VersionedWrite"/> builds from a client's write to a table without a leader: the new version with
/// its stamp (time and writer), and the row's record to send to the replicas. Or else a rejection.
/// </summary>
/// <param name="Rejection">Why the write is rejected; null if it is not.</param>
/// <param name="SoleVersionContext">
/// The context with which a later write replaces this version; null if the row has other live versions too.
/// </param>
internal readonly record struct StampedWrite(
    RowOutcome? Rejection,
    RowVersion? Version = null,
    ReadOnlyMemory<byte> Record = default,
    VersionVector? SoleVersionContext = null
)
{
    /// <summary>How many concurrent versions of other writers remain in the row.</summary>
    public int OtherVersions { get; init; }

    /// <summary>For each step of the write, the resulting sum; empty for a step that adds to no sum.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>>? Sums { get; init; }
}
