using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>A table at one moment: in the live cluster, in its history, or in a restored archive.</summary>
/// <param name="Cluster">The cluster to read from.</param>
/// <param name="Revision">The revision to read at; null for the newest.</param>
/// <param name="Plan">Names the table and the prefix.</param>
internal sealed record UndoSource(RaftClusterClient Cluster, long? Revision, ImportPlan Plan)
{
    /// <summary>Null if the table does not exist at this moment.</summary>
    internal TableDefinition? Definition { get; private init; }

    internal IReadOnlyList<IndexInfo> Indexes { get; private init; } = [];

    /// <summary>The revision to which an archive was restored. The restore's own revisions follow it.</summary>
    internal long? RestoredTo { get; init; }

    internal string Name => Revision is { } at ? $"revision {at}" : "the archive";

    internal static async Task<UndoSource> OpenAsync(
        RaftClusterClient cluster,
        long? revision,
        ImportPlan plan,
        CancellationToken cancellation
    )
    {
        var source = new UndoSource(cluster, revision, plan)
        {
            Definition = revision is { } at
                ? await cluster.Tables.GetAtAsync(plan.Table!, at, cancellation)
                : await cluster.Tables.GetAsync(plan.Table!, cancellation: cancellation),
        };
        return source.Definition is { Columns: not null, Leaderless: null }
            ? source with
            {
                Indexes = await cluster
                    .Table(plan.Table!)
                    .Indexes.ListAsync(new() { Revision = revision }, cancellation),
            }
            : source;
    }

    /// <summary>The revision of this moment. For an existing table, it needs only the right to read the rows.</summary>
    internal async Task<long> GetRevisionAsync(CancellationToken cancellation)
    {
        if ((Revision ?? RestoredTo) is not null || Definition is null)
        {
            return Revision ?? RestoredTo ?? (await Cluster.GetStatusAsync(cancellation)).Revision;
        }

        var query = new RangeQuery
        {
            Prefix = Plan.Prefix.Length > 0 ? Plan.Prefix : null,
            KeysOnly = true,
            Limit = 1,
        };
        var page = Plan.HasColumns
            ? Cluster.Table(Plan.Table!).ListPageAsync(query, cancellation: cancellation)
            : Cluster.ListPageAsync(query, cancellation: cancellation);
        return (await page).Revision;
    }

    /// <summary>Lists the rows in the order of their keys' bytes.</summary>
    internal IAsyncEnumerable<Row> List()
    {
        var query = new RangeQuery { Prefix = Plan.Prefix.Length > 0 ? Plan.Prefix : null };

        // The restore has deleted the rows that are overdue today. Leaderless rows have no revisions.
        var options = new ReadOptions { Revision = Revision ?? (Definition?.Leaderless is null ? RestoredTo : null) };
        return Definition is null ? AsyncEnumerable.Empty<Row>()
            : Plan.HasColumns ? Cluster.Table(Plan.Table!).ListAsync(query, options)
            : Cluster.ListAsync(query, options);
    }
}
