using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Backups;

/// <summary>Some leaderless tables have too few replicas for a backup. A partial backup can save the others.</summary>
internal sealed class MissingReplicasException(
    string message,
    ImmutableArray<MissingTable> tables,
    Func<IReplicaRows> readOthers
) : IOException(message)
{
    public ImmutableArray<MissingTable> Tables => tables;

    public IReplicaRows ReadOthers() => readOthers();
}

/// <summary>A leaderless table whose rows a partial backup lacks.</summary>
/// <param name="Id">The revision that created it.</param>
internal sealed record MissingTable(long Id, string Name);
