using RaftCluster.Client;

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

    public static async Task<SiteContents> ReadAsync(string name, RaftClusterClient client, CancellationToken stop)
    {
        var tables = await client.Tables.ListAsync(new ReadOptions { Consistency = Consistency.Linearizable }, stop);
        var indexes = await ForEachAsync(
            tables.Where(static table => table is { Leaderless: null, Columns: not null }),
            table => OrNoneAsync(client.Table(table.Name!).Indexes.ListAsync(cancellation: stop))
        );
        var tokens = (await client.Tokens.ListAsync(stop)).Where(static token =>
            token.Role is not (TokenRole.Site or TokenRole.Replica)
        );
        return new SiteContents(
            name,
            client,
            tables,
            indexes
                .SelectMany(static one => one.Result, static (one, index) => (one.Item.Name, index))
                .ToLookup(static one => one.Name!, static one => one.index),
            await OrNoneAsync(client.Subscriptions.ListAsync(stop)),
            await OrNoneAsync(client.Issuers.ListAsync(stop)),
            await ForEachAsync(tokens, token => client.Tokens.ExportAsync(token.Name, stop))
        );
    }

    /// <summary>An earlier release lacks some lists, and a table may just have been dropped.</summary>
    private static async Task<IReadOnlyList<T>> OrNoneAsync<T>(Task<IReadOnlyList<T>> listing)
    {
        try
        {
            return await listing;
        }
        catch (RaftClusterException absent) when (absent.Code is "no-such-resource" or "table-absent")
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
