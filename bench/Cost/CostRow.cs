using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Cost;

/// <summary>One kind of request whose processor time is compared.</summary>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Title">Its name in the table.</param>
/// <param name="Clients">How many requests are in flight.</param>
/// <param name="Writes">How many requests a round has; 0 for reads, whose rounds last for a fixed time.</param>
/// <param name="Send">Sends the request with a number, and checks the response.</param>
internal sealed record CostRow(string Name, string Title, int Clients, int Writes, Func<CostClient, int, Task> Send)
{
    /// <summary>The node that gets the requests.</summary>
    public Via Via { get; init; } = Via.Leader;

    /// <summary>How many watches get an event for each request.</summary>
    public int Watchers { get; init; }

    /// <summary>Writes all rows, before any other.</summary>
    public static CostRow Fill { get; } =
        new("fill", "transaction of 100 new rows", 8, 0, static (client, at) => client.FillAsync(at));

    /// <summary>The others, in the order in which they are measured.</summary>
    public static IReadOnlyList<CostRow> All { get; } =
    [
        new("put", "put", 64, 100_000, static (client, _) => client.PutAsync()),
        // RocksDB rewrites all rows once in about 3,750 of these. Shorter rounds could miss that work altogether.
        new("txn", "transaction of 100 puts to old rows", 8, 3_750, static (client, _) => client.TransactAsync()),
        new("get", "linearizable get", 64, 0, static (client, _) => client.GetAsync(isLocal: false)),
        new("local", "local get", 64, 0, static (client, _) => client.GetAsync(isLocal: true)),
        new("put1", "put", 1, 1_500, static (client, _) => client.PutAsync()),
        new("get1", "linearizable get", 1, 0, static (client, _) => client.GetAsync(isLocal: false)),
        new(
            "follower-get1",
            "linearizable get at a follower",
            1,
            0,
            static (client, _) => client.GetAsync(isLocal: false)
        )
        {
            Via = Via.Follower,
        },
        new("range100", "range of 100 rows", 8, 0, static (client, _) => client.RangeAsync()),
        new("page", "page of 500 from a fifth of the rows", 1, 0, static (client, at) => client.PageAsync(at, false)),
        new(
            "old-page",
            "the same at the revision of the fill",
            1,
            0,
            static (client, at) => client.PageAsync(at, true)
        ),
        new("count", "count of all rows", 1, 0, static (client, _) => client.CountAsync()),
        new("update", "conditional update of 4 KiB", 64, 20_000, static (client, _) => client.UpdateAsync()),
        new("watch", "put, until its watch event", 1, 1_000, static (client, _) => client.WatchAsync()),
        new("watchers", "put with 100 watchers", 8, 3_000, static (client, _) => client.PutWatchedAsync())
        {
            Watchers = 100,
        },
        new("lease", "grant, put, renew and revoke", 64, 5_000, static (client, at) => client.LeaseAsync(at)),
    ];

    /// <summary>Reads a name.</summary>
    /// <exception cref="FormatException">There is no such row.</exception>
    public static CostRow Parse(string name) =>
        All.FirstOrDefault(row => row.Name == name)
        ?? throw new FormatException($"no row is called '{name}': {string.Join(", ", All)}");

    /// <summary>Returns its name, which the help displays.</summary>
    public override string ToString() => Name;
}
