namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The tables that are shared with other clusters (sites). <see cref="Definitions"/> returns the same instance until a
/// definition or a lineage changes, so what is derived from those can be cached with it. Immutable.
/// </summary>
/// <param name="version">The version of the catalog from which they were read; null if unknown.</param>
internal sealed class SharedCatalog(object? version, List<Table> tables)
{
    /// <summary>In the order of their names.</summary>
    public IReadOnlyList<Table> Tables { get; } = tables;

    public IReadOnlyDictionary<string, Table> ByName { get; } =
        tables.ToDictionary(static table => table.Name, StringComparer.Ordinal);

    /// <summary>The sites that any of them lists.</summary>
    public IReadOnlyList<string> Sites { get; } =
    [.. tables.SelectMany(static table => table.Definition.Sites).Distinct()];

    public bool HasVersion(object? other) => version is not null && ReferenceEquals(version, other);
}
