using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The objects that a site has for itself, and that no link replicates.</summary>
internal sealed record SiteContents(
    string Name,
    RaftClusterClient Client,
    IReadOnlyList<TableDefinition> Tables,
    ILookup<string, IndexInfo> Indexes,
    IReadOnlyList<SubscriptionStatus> Subscriptions,
    IReadOnlyList<IssuerInfo> Issuers,
    IReadOnlyList<(TokenInfo Info, string? Exported)> Tokens
)
{
    /// <summary>The other site is far away, so requests for each table or token overlap.</summary>
    private const int Concurrency = 16;

    // Each row with a TTL has a lease too, so reading all could delay a failover by minutes.
    private const int MaxListedLeases = 10_000;
    private const int MaxReadLeases = 256;

    /// <summary>A node lists at most this many rows of a lease.</summary>
    private const int MaxLeaseRows = 1000;

    /// <summary>The <see cref="AccessText"/> of each role of etcd's API.</summary>
    public Dictionary<string, string> Roles { get; private init; } = [];

    public IReadOnlyList<ListedLock> GuardingLocks { get; private init; } = [];

    /// <summary>The leases that clients have created, including those of locks.</summary>
    public IReadOnlyList<LeaseStatus> Leases { get; private init; } = [];

    public bool HasMoreLeases { get; private init; }

    /// <summary>The other site's tokens and issuers that this one has revoked, as the check names them.</summary>
    public IReadOnlyList<string> Revoked { get; private init; } = [];

    /// <summary>
    /// The hash of an exported token's secret; null for a password, whose hash differs between sites.
    /// </summary>
    public static string? SecretOf(string exported) =>
        JsonNode.Parse(exported) is { } token && token["salt"] is null ? (string?)token["sha256"] : null;

    public async Task<SiteContents> WithRevocationsAsync(SiteContents other, CancellationToken stop)
    {
        var lacking = other
            .Tokens.Select(static token => (token.Info.Name, token.Exported))
            .Except(Tokens.Select(static token => (token.Info.Name, token.Exported)))
            .Where(static token => token.Exported is not null)
            .Select(static token => (Name: $"token/{token.Name}", Secret: SecretOf(token.Exported!)))
            .Concat(other.Issuers.Select(static issuer => (Name: $"issuer/{issuer.Name}", Secret: (string?)null)));
        var found = await ForEachAsync(
            lacking,
            one => Client.Tokens.IsRevokedAsync(one.Secret is null ? one.Name : $"{one.Name}/{one.Secret}", stop)
        );
        return this with { Revoked = [.. found.Where(static one => one.Result).Select(static one => one.Item.Name)] };
    }

    public static async Task<SiteContents> ReadAsync(string name, RaftClusterClient client, CancellationToken stop)
    {
        var tables = await client.Tables.ListAsync(new ReadOptions { Consistency = Consistency.Linearizable }, stop);
        var indexes = await ForEachAsync(
            tables.Where(static table => table is { Leaderless: null, Columns: not null }),
            table => ListIndexesAsync(client.Table(table.Name!), stop)
        );
        var tokens = (await client.Tokens.ListAsync(stop)).Where(static token =>
            token.Role is not (TokenRole.Site or TokenRole.Replica)
        );
        var roles = await ListAsync("$roles", limit: null);
        var listed = await ListAsync("$leases", MaxListedLeases);
        var leases = await ForEachAsync(
            listed.Where(static row => (bool?)JsonNode.Parse(row.Value.Span)!["implicit"] != true).Take(MaxReadLeases),
            row => client.Leases.GetAsync(long.Parse(row.Key, CultureInfo.InvariantCulture), stop)
        );
        return new SiteContents(
            name,
            client,
            tables,
            indexes
                .SelectMany(static one => one.Result, static (one, index) => (one.Item.Name, index))
                .ToLookup(static one => one.Name!, static one => one.index),
            await client.Subscriptions.ListAsync(stop),
            await client.Issuers.ListAsync(stop),
            await ForEachAsync(tokens, token => client.Tokens.ExportAsync(token.Name, stop))
        )
        {
            Roles = roles.ToDictionary(
                static row => row.Key,
                static row => AccessText.Of(JsonElement.Parse(row.Value.Span))
            ),
            GuardingLocks = await client
                .Locks.ListAsync(cancellation: stop)
                .Where(static one => one.Guard is { Count: > 0 })
                .ToListAsync(stop),
            Leases = [.. leases.Select(static one => one.Result).OfType<LeaseStatus>()],
            HasMoreLeases =
                listed.Count == MaxListedLeases
                || leases.Count == MaxReadLeases
                || leases.Any(static one => one.Result is { Rows.Count: >= MaxLeaseRows }),
        };

        async Task<IReadOnlyList<Row>> ListAsync(string table, int? limit) =>
            [
                .. await client
                    .Table(table)
                    .ListAsync(new RangeQuery { PageSize = 1000, Limit = limit }, cancellation: stop)
                    .ToListAsync(stop),
            ];
    }

    private static async Task<IReadOnlyList<IndexInfo>> ListIndexesAsync(TableClient table, CancellationToken stop)
    {
        try
        {
            return await table.Indexes.ListAsync(cancellation: stop);
        }
        catch (RaftClusterException dropped) when (dropped.Code is "table-absent")
        {
            return [];
        }
    }

    private static async Task<List<(T Item, TResult Result)>> ForEachAsync<T, TResult>(
        IEnumerable<T> items,
        Func<T, Task<TResult>> read
    )
    {
        var results = new List<(T, TResult)>();
        foreach (var some in items.Chunk(Concurrency))
        {
            results.AddRange(some.Zip(await Task.WhenAll(some.Select(read))));
        }

        return results;
    }
}
