using System.Net;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <content>
/// The part of the client's API for tables that shows and controls where the rows of placed tables are. A placed table
/// has no leader, and is split into partitions, each of which is stored on only some members. <c>_requests</c> builds a
/// call, and <c>_dispatcher</c> sends it with retries. It throws for all errors but 404 and 412, which it returns.
/// <c>Path</c> is <c>/v1/tables</c>.
/// </content>
public partial class TableCatalog
{
    /// <summary>Returns where the partitions of a placed table are stored, and whether any are moving.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it is not placed.</exception>
    public virtual Task<TablePlacement> GetPlacementAsync(string name, CancellationToken cancellation = default) =>
        ReadAsync(
            "table.placement",
            $"{KeyPath.Encode(name)}/placement",
            ClientJson.Default.TablePlacement,
            cancellation
        );

    /// <summary>Returns the members that store a key of a placed table.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="key">The key, whether it has a row or not.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it is not placed.</exception>
    public virtual Task<RowHolders> GetHoldersAsync(
        string name,
        string key,
        CancellationToken cancellation = default
    ) =>
        ReadAsync(
            "table.holders",
            $"{KeyPath.Encode(name)}/holders/{KeyPath.Encode(key)}",
            ClientJson.Default.RowHolders,
            cancellation
        );

    /// <summary>Pauses new partition moves in all placed tables.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task PauseMovesAsync(CancellationToken cancellation = default) =>
        PutMovesAsync("""{"paused":true}"""u8.ToArray(), cancellation);

    /// <summary>Lets partitions move again after a pause, or after a recovery of the cluster.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task ResumeMovesAsync(CancellationToken cancellation = default) =>
        PutMovesAsync("""{"paused":false}"""u8.ToArray(), cancellation);

    /// <summary>
    /// Merges rows of a backup into the placed tables that were restored without their rows (<c>--rows-later</c>).
    /// Sending the same rows again does no harm.
    /// </summary>
    /// <param name="rows">Complete rows, as <c>raftcluster-node backup rows</c> prints them.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The number of rows that belonged to such tables.</returns>
    public virtual async Task<int> LoadRowsAsync(byte[] rows, CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Post, "/v1/placement/rows")
        {
            Body = rows,
            ContentType = "application/octet-stream",
            PrefersLeader = true,
        };
        return Requests.Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.LoadedBody).Loaded;
    }

    private async Task PutMovesAsync(byte[] body, CancellationToken cancellation)
    {
        var call = new Call(HttpMethod.Put, "/v1/placement")
        {
            Body = body,
            ContentType = "application/json",
            PrefersLeader = true,
        };
        var response = await _dispatcher.SendAsync(call, cancellation);
        if (response.Status is not HttpStatusCode.OK)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }
    }

    private async Task<T> ReadAsync<T>(
        string operation,
        string target,
        JsonTypeInfo<T> type,
        CancellationToken cancellation
    )
        where T : class
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read(operation, $"{Path}/{target}", ReadOptions.Default),
            cancellation
        );
        return response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure, endpoint: null)
            : Requests.Body(response, type);
    }
}
