using System.Net;

namespace RaftCluster.Client;

/// <content>
/// The part of the client that makes the reads of <see cref="RaftClusterHealthCheck"/>. It reads one key of <c>kv</c>,
/// or, if the token may not read that key, makes a request that names no row. <c>_requests</c> builds a call, and
/// <c>_dispatcher</c> sends it.
/// </content>
public partial class RaftClusterClient
{
    /// <summary>The key that health checks read. It need not exist: "not found" also counts as success.</summary>
    private const string HealthKey = "health";

    /// <summary>
    /// Whether the token may not read <see cref="HealthKey"/>. It is remembered, because nodes write each rejection to
    /// their audit log.
    /// </summary>
    private volatile bool _isHealthKeyForbidden;

    /// <summary>Makes the read of a health check.</summary>
    /// <returns>The node that responded.</returns>
    internal async Task<Source> ProbeAsync(ReadOptions options, CancellationToken cancellation)
    {
        if (!_isHealthKeyForbidden)
        {
            try
            {
                return (await GetAsync(HealthKey, options, cancellation)).Source;
            }
            catch (RaftClusterException limited) when (limited.Code is "forbidden" && _dispatcher is not null)
            {
                // Fall back to a read without rows. A mock of this client has no dispatcher to send one with, so the
                // filter lets its exception through.
                _isHealthKeyForbidden = true;
            }
        }

        var response = await _dispatcher.SendAsync(RowlessRead(options), cancellation);
        return response.Status is HttpStatusCode.OK
            ? response.Headers.Source
            : throw new RaftClusterException(response.Failure, endpoint: null);
    }

    /// <summary>Makes the read of a health check at one node, without retries.</summary>
    /// <returns>The node that responded; null if it rejected the read.</returns>
    internal async Task<Source?> ProbeAtAsync(Uri endpoint, ReadOptions options, CancellationToken cancellation)
    {
        var call = _isHealthKeyForbidden
            ? RowlessRead(options)
            : _requests.Read("kv.get", $"/v1/kv/{HealthKey}", options);
        var response = await _dispatcher.SendOnceAsync(call, endpoint, cancellation);
        // A response without a node's name did not come from a node: a proxy may respond with 404 too.
        return response is { Status: HttpStatusCode.OK or HttpStatusCode.NotFound, Headers.Node: not null }
            ? response.Headers.Source
            : null;
    }

    /// <summary>
    /// Builds a read that names no rows, so that a limited token may make it. A linearizable check uses an empty
    /// transaction, which needs a majority. A local check reads the node's view of the cluster.
    /// </summary>
    private Call RowlessRead(ReadOptions options)
    {
        if (options.Consistency is Consistency.Local)
        {
            return new Call(HttpMethod.Get, "/v1/cluster") { Name = "cluster.status", Timeout = options.Patience };
        }

        // The empty transaction changes nothing, so it is safe to retry without an idempotency key.
        return _requests.Read("txn", "/v1/txn", options) with
        {
            Method = HttpMethod.Post,
            Body = "{}"u8.ToArray(),
            ContentType = "application/json",
            IsRepeatable = true,
        };
    }
}
