using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// The rows of the tables without a leader for one backup. They are not in the store, and are read as the backup is
/// written.
/// </summary>
internal interface IReplicaRows
{
    /// <summary>The tables, each identified by the revision that created it.</summary>
    ImmutableArray<long> Tables { get; }

    /// <inheritdoc cref="BackupHeader.IncompleteTables"/>
    ImmutableArray<string> IncompleteTables => default;

    /// <summary>
    /// Reads the rows, a page at a time. A page may be empty, and is valid until the next is requested.
    /// </summary>
    /// <exception cref="IOException">Too few replicas respond, or a table was dropped.</exception>
    IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(CancellationToken stop);
}
