using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <content>
/// The part of the cluster's client for operators: compaction and node diagnostics. <c>_dispatcher</c> sends the calls,
/// either with retries at any node, or once to a given one.
/// </content>
public partial class RaftClusterClient
{
    /// <summary>Drops history below a revision, on every node; never current rows.</summary>
    /// <param name="revision">The oldest revision that stays readable: at least 1, at most the newest.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The range of revisions that remain readable.</returns>
    public Task<CompactResult> CompactAsync(long revision, CancellationToken cancellation = default) =>
        CompactAsync(string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}}}"""), cancellation);

    /// <summary>Drops history that is older than an age, by the leader's clock.</summary>
    /// <param name="age">How long a revision stays readable after the next one.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The range of revisions that remain readable.</returns>
    public Task<CompactResult> CompactAsync(TimeSpan age, CancellationToken cancellation = default) =>
        CompactAsync(
            string.Create(CultureInfo.InvariantCulture, $$"""{"olderThan":"{{(long)age.TotalMilliseconds}}ms"}"""),
            cancellation
        );

    /// <summary>
    /// Drops history below a revision, even if subscriptions have yet to deliver it. Those subscriptions become lost.
    /// </summary>
    /// <param name="revision">The oldest revision that stays readable: at least 1, at most the newest.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The range of revisions that remain readable.</returns>
    public Task<CompactResult> ForceCompactAsync(long revision, CancellationToken cancellation = default) =>
        CompactAsync(
            string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}},"force":true}"""),
            cancellation
        );

    /// <summary>
    /// Drops history older than an age, even if subscriptions have yet to deliver it. Those subscriptions become lost.
    /// </summary>
    /// <param name="age">How long a revision stays readable after the next one.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The range of revisions that remain readable.</returns>
    public Task<CompactResult> ForceCompactAsync(TimeSpan age, CancellationToken cancellation = default) =>
        CompactAsync(
            string.Create(
                CultureInfo.InvariantCulture,
                $$"""{"olderThan":"{{(long)age.TotalMilliseconds}}ms","force":true}"""
            ),
            cancellation
        );

    /// <summary>
    /// Advances the cluster to a revision and drops the history below it. A client that resumes from an earlier
    /// revision, perhaps one of another store, gets <c>compacted</c>. Has no effect if the cluster has already reached
    /// and compacted that revision.
    /// </summary>
    /// <param name="revision">The revision.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The range of revisions that remain readable.</returns>
    public Task<CompactResult> RaiseRevisionAsync(long revision, CancellationToken cancellation = default) =>
        CompactAsync(
            string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}},"raise":true}"""),
            cancellation
        );

    /// <summary>Returns one node's diagnostic report, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<NodeReport> GetNodeReportAsync(
        Uri endpoint,
        TimeSpan patience,
        CancellationToken cancellation = default
    )
    {
        var response = await SendOnceAsync(new Call(HttpMethod.Get, "/v1/node"), endpoint, patience, cancellation);
        return Requests.Body(response, ClientJson.Default.NodeReport, expected: "a node's report");
    }

    /// <summary>Returns the callers that cause the most load on one node, the busiest first, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<IReadOnlyList<CallerUsage>> GetNodeCallersAsync(
        Uri endpoint,
        TimeSpan patience,
        CancellationToken cancellation = default
    )
    {
        var call = new Call(HttpMethod.Get, "/v1/node/callers");
        var response = await SendOnceAsync(call, endpoint, patience, cancellation);
        return Requests.Body(response, ClientJson.Default.CallersBody).Items
            ?? throw Requests.Malformed("a list of callers");
    }

    /// <summary>Returns the slowest requests and the busiest keys of all nodes. Only administrators may ask.</summary>
    /// <param name="minutes">How far back, from 1 to 5.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<TopReport> GetTopAsync(int minutes = 5, CancellationToken cancellation = default)
    {
        var target = string.Create(CultureInfo.InvariantCulture, $"/v1/cluster/top?minutes={minutes}");
        var response = await _dispatcher.SendAsync(new Call(HttpMethod.Get, target), cancellation);
        return response.Status is HttpStatusCode.OK
            ? Requests.Body(response, ClientJson.Default.TopReport, expected: "lists of requests and keys")
            : throw new RaftClusterException(response.Failure, endpoint: null);
    }

    /// <summary>Returns one node's newest log lines, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="lines">The maximum number of lines, up to 2,000.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<string> GetNodeLogAsync(
        Uri endpoint,
        int lines,
        TimeSpan patience,
        CancellationToken cancellation = default
    )
    {
        var call = new Call(HttpMethod.Get, string.Create(CultureInfo.InvariantCulture, $"/v1/node/log?lines={lines}"));
        return Encoding.UTF8.GetString((await SendOnceAsync(call, endpoint, patience, cancellation)).Body);
    }

    /// <summary>Sends a call once to one node.</summary>
    /// <exception cref="RaftClusterException">The node did not respond, or returned an error.</exception>
    private async Task<Attempt.Responded> SendOnceAsync(
        Call call,
        Uri endpoint,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        var response = await _dispatcher.SendOnceAsync(call with { Timeout = timeout }, endpoint, cancellation);
        return response.Status is HttpStatusCode.OK
            ? response
            : throw new RaftClusterException(response.Failure, endpoint);
    }

    // No idempotency key is needed, because compacting twice changes nothing. The client does not retry once a node may
    // have received the request, but the caller may.
    private Task<CompactResult> CompactAsync(string body, CancellationToken cancellation) =>
        PostAsync("/v1/compact", body, ClientJson.Default.CompactResult, cancellation);

    /// <summary>Posts a JSON command, and retries only if it was certainly not applied.</summary>
    private async Task<T> PostAsync<T>(string target, string body, JsonTypeInfo<T> type, CancellationToken cancellation)
    {
        var call = new Call(HttpMethod.Post, target)
        {
            Body = Encoding.UTF8.GetBytes(body),
            ContentType = "application/json",
        };
        var response = await _dispatcher.SendAsync(call, cancellation);
        // If the body can't be parsed, the exception still reports that the command was applied.
        return response.Status is HttpStatusCode.OK
            ? Requests.Body(response, type, Outcome.Applied)
            : throw new RaftClusterException(response.Failure, endpoint: null);
    }
}

/// <summary>The result of a compaction.</summary>
/// <param name="Revision">The cluster's revision.</param>
/// <param name="OldestRevision">The oldest revision that can be read from now on.</param>
public sealed record CompactResult(long Revision, long OldestRevision)
{
    /// <summary>The subscriptions that prevented further compaction; null if there were none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? HeldBy { get; init; }
}
