using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// Reads and writes the rows of the distributed cache, in a table without a leader. A missing table reads as empty, and
/// the first write creates it. Only that write needs the cluster to have a leader.
/// </summary>
internal sealed class CacheTable(RaftClusterClient client, string name, TimeSpan? timeout)
{
    private const string Absent = "table-absent";

    private readonly TableClient _rows = client.Table(name);
    private readonly ReadOptions _read = new() { Patience = timeout, UseTableConsistency = true };
    private readonly WriteOptions _write = new() { Patience = timeout, ThrowOnRefusal = false };

    internal async Task<Row?> GetAsync(string key, CancellationToken cancellationToken) =>
        (await OrNothingAsync(_rows.GetAsync(key, _read, cancellationToken)))?.Row;

    /// <returns>The write; null if a later write has replaced it before this call could confirm it.</returns>
    internal async Task<PutResult.Written?> PutAsync(
        string key,
        CacheRow row,
        TimeSpan timeToLive,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await WriteAsync(key, row, timeToLive, cancellationToken);
        }
        catch (OutcomeUnknownException repeated) when (IsSuperseded(repeated))
        {
            return null;
        }
    }

    /// <summary>Sets a row's time to live, without writing its value.</summary>
    /// <returns>The revision of the write whose expiry was moved; null if there is no row, or a newer one.</returns>
    internal async Task<long?> TouchAsync(string key, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        try
        {
            var result = await OrNothingAsync(_rows.TouchAsync(key, timeToLive, _write, cancellationToken));
            return (result as PutResult.Written)?.Revision;
        }
        catch (OutcomeUnknownException repeated) when (IsSuperseded(repeated))
        {
            return null;
        }
    }

    /// <returns>False if a concurrent write has recreated the row.</returns>
    internal async Task<bool> DeleteAsync(string key, CancellationToken cancellationToken)
    {
        try
        {
            _ = await OrNothingAsync(_rows.DeleteAsync(key, _write, cancellationToken));
            return true;
        }
        catch (OutcomeUnknownException repeated) when (IsSuperseded(repeated))
        {
            return false;
        }
    }

    internal IAsyncEnumerable<Row> ListKeysAsync(string prefix, CancellationToken cancellationToken) =>
        _rows.ListAsync(new RangeQuery { Prefix = prefix, KeysOnly = true }, _read, cancellationToken);

    /// <summary>
    /// Whether a later write has made this one irrelevant. The client got no response to its first attempt, and a node
    /// has rejected the retry because the row was written meanwhile. The row then has that later value, whether or not
    /// the first attempt was applied.
    /// </summary>
    private static bool IsSuperseded(OutcomeUnknownException repeated) =>
        repeated.Problem is { Code: "copies-timeout", Field: "Idempotency-Repeat" };

    private async Task<PutResult.Written> WriteAsync(
        string key,
        CacheRow row,
        TimeSpan timeToLive,
        CancellationToken cancellationToken
    )
    {
        // Without a TTL the table's default applies, which lets an operator bound entries that would never expire.
        var options = _write with
        {
            TimeToLive = timeToLive == Timeout.InfiniteTimeSpan ? null : timeToLive,
        };
        var json = row.ToJson();
        var result = await OrNothingAsync(_rows.PutAsync(key, json, options, cancellationToken));
        // The table is missing.
        if (result is null)
        {
            await CreateAsync(cancellationToken);
            result = await _rows.PutAsync(key, json, options, cancellationToken);
        }

        // Only a table without a leader reports how many copies were written.
        return result is PutResult.Written { Copies: not null } written
            ? written
            : throw new InvalidOperationException(
                $"{nameof(RaftClusterCacheOptions)}.Table is '{name}', which has a "
                    + "leader: the cache requires a leaderless table."
            );
    }

    private async Task CreateAsync(CancellationToken cancellationToken)
    {
        var table = new TableDefinition { Leaderless = new() };
        // If another process has just created the table, the condition fails, which is ignored.
        var ifAbsent = _write with
        {
            When = Precondition.Absent,
        };
        try
        {
            _ = await client.Tables.DefineAsync(name, table, ifAbsent, cancellationToken);
        }
        catch (RaftClusterException rejected) when (rejected.Problem is { Code: "forbidden" } problem)
        {
            var detail =
                "the cache's table is missing, and this token may not create it: ask an "
                + $"operator to run 'raftctl table create {name} --leaderless'";
            throw new RaftClusterException(problem with { Detail = detail }, rejected.Endpoint);
        }
    }

    /// <summary>Awaits a call. Returns null if the table is missing, or if a retry has found no row.</summary>
    private static async Task<T?> OrNothingAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call;
        }
        catch (RaftClusterException missing) when (missing.Code is Absent)
        {
            return null;
        }
        catch (OutcomeUnknownException repeated)
            when (repeated.InnerException is RaftClusterException { Code: "absent" })
        {
            // The row is gone, and a cache need not know whether its own first attempt removed it.
            return null;
        }
    }
}
