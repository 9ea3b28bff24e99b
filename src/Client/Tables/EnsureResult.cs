namespace RaftCluster.Client;

/// <summary>The indexes and the mode of <c>EnsureSchemaAsync</c>.</summary>
public sealed class EnsureOptions
{
    /// <summary>The indexes that the table must have, by name.</summary>
    public IDictionary<string, IndexDefinition> Indexes { get; } = new Dictionary<string, IndexDefinition>();

    /// <summary>Whether to list the changes, and make none.</summary>
    public bool DryRun { get; init; }

    /// <summary>The timeout of each request; null for the client's. The build of an index may take longer.</summary>
    public TimeSpan? Patience { get; init; }
}

/// <summary>The table has the columns and indexes, or would have them after a dry run's changes.</summary>
/// <param name="Revision">The cluster's revision at which that was so.</param>
/// <param name="Changes">The changes of this call; empty if nothing was missing.</param>
/// <param name="Kept">The settings for which the table keeps other values, such as <c>paid.default</c>.</param>
/// <param name="Warnings">The node's warnings about effects that you may not expect.</param>
/// <param name="Building">The indexes that are not ready yet. Only a dry run returns with any.</param>
public sealed record EnsureResult(
    long Revision,
    IReadOnlyList<SchemaChange> Changes,
    IReadOnlyList<string> Kept,
    IReadOnlyList<string> Warnings,
    IReadOnlyList<string> Building
);

/// <summary>One change to a table.</summary>
/// <param name="Kind">
/// <c>table-created</c>, <c>table-protected</c>, <c>column-added</c>, <c>column-widened</c>, <c>quota-raised</c>,
/// <c>index-created</c> or <c>index-rebuilt</c>. A later release may add kinds.
/// </param>
/// <param name="Name">The table, column, quota or index.</param>
public sealed record SchemaChange(string Kind, string Name);
