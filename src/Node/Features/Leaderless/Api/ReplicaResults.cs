using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>A row was found on the replicas.</summary>
internal sealed record ReplicaRowFound(Table Table, RowOutcome.Found Outcome) : Result;

/// <summary>
/// A row was written to the replicas. <paramref name="Key"/> is null unless it was generated for the row.
/// </summary>
internal sealed record ReplicaRowWritten(string Table, string? Key, RowOutcome.Written Outcome) : Result;

internal sealed record ReplicaRowRemoved(RowOutcome.Removed Outcome) : Result;

/// <summary>The first page of a range, read from the replicas.</summary>
internal sealed record ReplicaRange(Table Table, RangeQuery Query, ReplicaScan Scan) : Result;

/// <summary>The state of each node's replica of a table, and the hints that wait for each node.</summary>
internal sealed record ReplicasListed(
    string Table,
    IReadOnlyDictionary<string, int> Waiting,
    (string Node, ReplicaStatistics? State)[] Items
) : Result;

/// <summary>This node's replica was compared with each of the others.</summary>
internal sealed record ReplicasCompared(string Table, (string Node, ComparisonResult Result)[] Items) : Result;

/// <summary>The placement of a table, and whether to list each partition.</summary>
internal sealed record PlacementFound(PlacementReport Report, bool ShowsLayout) : Result;

/// <summary>The members that store a row of a placed table, and those that would stand in for them.</summary>
internal sealed record HoldersFound(int Partition, PartitionLayout Layout, string[] StandIns) : Result;

/// <summary>Rows of a backup were stored on their replicas.</summary>
internal sealed record RowsLoaded(int Count) : Result;

internal sealed record MovesPaused(bool IsPaused) : Result;
