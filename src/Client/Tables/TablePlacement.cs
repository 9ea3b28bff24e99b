namespace RaftCluster.Client;

/// <summary>
/// Where the partitions of a placed table are. A placed table has no leader, and is split by key into partitions, each
/// of which is stored on only some members.
/// </summary>
/// <param name="Table">The table's name.</param>
/// <param name="N">The replication factor.</param>
/// <param name="Partitions">How many partitions it has.</param>
/// <param name="Settled">Whether nothing moves, and nothing is left to move.</param>
/// <param name="Moving">The partitions that move now.</param>
/// <param name="Waiting">The partitions that should move, and have not begun to.</param>
/// <param name="Degraded">
/// The number of partitions with a replica whose disk is lost or whose member was removed.
/// </param>
/// <param name="Paused">Whether new partition moves are paused.</param>
/// <param name="Members">Each member's share.</param>
/// <param name="Warnings">Warnings for operators, each with its cause.</param>
public sealed record TablePlacement(
    string Table,
    int N,
    int Partitions,
    bool Settled,
    int Moving,
    int Waiting,
    int Degraded,
    bool Paused,
    IReadOnlyList<MemberShare> Members,
    IReadOnlyList<string> Warnings
)
{
    /// <summary>The members that hold up moves or a removal.</summary>
    public IReadOnlyList<string>? WaitsFor { get; init; }
}

/// <summary>A member's part of a placed table.</summary>
/// <param name="Node">The member.</param>
/// <param name="Zone">Its zone.</param>
/// <param name="Weight">Its weight.</param>
/// <param name="Partitions">The partitions that it holds.</param>
/// <param name="Incoming">The partitions that it is being filled with.</param>
public sealed record MemberShare(string Node, string Zone, int Weight, int Partitions, int Incoming);

/// <summary>The members that hold a key of a placed table.</summary>
/// <param name="Partition">The key's partition.</param>
/// <param name="Step">A counter that increases when the partition's replicas change.</param>
/// <param name="Holders">The members that hold it.</param>
/// <param name="Next">The members that will store the partition after its move; empty if it is not moving.</param>
/// <param name="StandIns">
/// The members that accept sloppy writes for unreachable replicas, in order of preference.
/// </param>
public sealed record RowHolders(
    int Partition,
    long Step,
    IReadOnlyList<string> Holders,
    IReadOnlyList<string> Next,
    IReadOnlyList<string> StandIns
);

/// <summary>The response to loading a backup into placed tables: how many rows were loaded.</summary>
internal sealed record LoadedBody(int Loaded);
