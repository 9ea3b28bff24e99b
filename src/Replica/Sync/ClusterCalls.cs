using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// The requests that a device sends to the cluster, to download rows and to upload its own writes. The client tries
/// other nodes within its timeout, which does not interrupt a transfer that is making progress.
/// </summary>
/// <remarks>
/// Revisions are valid only within one history of the cluster, and a restore starts a new history. The parameter
/// <c>history</c> is the first session token that the device received in the one it follows; null before that. Each
/// request sends the newest token of that history. A cluster that was restored, or has lost that token's revision,
/// rejects the request, and so the device learns of it.
/// </remarks>
internal sealed class ClusterCalls(ReplicaUser user, DeviceStore store)
{
    /// <summary>Whether a node rejected a request because it has another history.</summary>
    public static bool IsOfOtherHistory(RaftClusterException rejected) =>
        rejected.Problem is { Code: "malformed", Field: "Raft-Session" };

    /// <summary>Reads a table's columns, linearizably.</summary>
    /// <returns>The columns for a <see cref="TableShape"/>, the read's revision, and a token of its history.</returns>
    public async Task<(string Columns, long Revision, string History)> ReadTableAsync(
        string table,
        string? history,
        CancellationToken cancellation
    )
    {
        var response = await SendAsync(Get("replica.table", PathOf(table)), history, cancellation);
        var revision = response.Headers.Revision ?? throw Requests.Malformed("Raft-Revision");
        var columns =
            response.Status == HttpStatusCode.NotFound
                ? TableShape.Absent
                : Read(response, json => TableShape.TextOf(json, response.Headers.ETag));
        return (columns, revision, HistoryOf(response));
    }

    /// <summary>Reads a page of rows as they were at a revision.</summary>
    /// <returns>The rows, where the next page begins (null after the last), and the response's length.</returns>
    /// <exception cref="ResponseTooLongException">The page has several rows, and is too long to be read.</exception>
    public async Task<(List<SentRow> Rows, string? Next, int Bytes)> ListAsync(
        Listing listing,
        RangeQuery query,
        string? after,
        CancellationToken cancellation
    )
    {
        var target = RangeTarget.Page($"{PathOf(listing.Table)}/rows", query, after, listing.Revision);
        var call = Get("replica.list", target) with
        {
            // After a response that is too long, the caller requests fewer rows. A single row can't be split.
            MaxResponse = query.PageSize > 1 ? PageSizes.MaxResponseLength : null,
        };
        var response = await SendAsync(call, listing.History, cancellation);
        var (rows, next) = Read(response, json => PageOf(json, query.KeysOnly));
        return (rows, next, response.Body.Length);
    }

    /// <summary>
    /// Reads a batch of a scope's change feed. It uses batches instead of a stream, because a batch reports the node's
    /// revision at once even if the scope has no changes.
    /// </summary>
    /// <returns>The changes, and the revision to request next.</returns>
    public async Task<(List<SentRow> Changes, long Next)> FollowAsync(
        Scope scope,
        long from,
        string history,
        TimeSpan wait,
        CancellationToken cancellation
    )
    {
        var query = new FeedQuery { Table = scope.Table, Prefix = scope.Prefix.Length > 0 ? scope.Prefix : null };
        var call = Get("replica.changes", query.Target(from)) with
        {
            // Here Raft-Wait is how long to wait for changes, so the client must not add its own.
            Headers = [("Accept", "application/json"), ("Raft-Wait", WireNames.Of(wait))],
            SendsWaitHeader = false,

            // A wait of zero is for catching up. A long poll can go to any node, and its timeout must outlast the wait.
            PrefersLeader = wait == TimeSpan.Zero,
            Timeout = wait == TimeSpan.Zero ? null : 2 * wait,
        };
        var response = await SendAsync(call, history, cancellation);

        // 204 means that the scope has no changes up to the node's revision.
        return response.Status == HttpStatusCode.NoContent
            ? ([], (response.Headers.Revision ?? throw Requests.Malformed("Raft-Revision")) + 1)
            : Read(response, static json => (ChangesOf(json), json.GetProperty("next").GetInt64()));
    }

    /// <summary>Sends an upload. Retrying it is safe, because the cluster applies it exactly once.</summary>
    /// <returns>The upload's revision, and its rejected writes by their ids.</returns>
    public async Task<(long Revision, Dictionary<string, Rejection> Refused)> UploadAsync(
        byte[] body,
        string history,
        CancellationToken cancellation
    ) =>
        Read(
            await PostAsync(body, history, cancellation),
            static json =>
                (
                    json.GetProperty("revision").GetInt64(),
                    json.GetProperty("refused")
                        .EnumerateArray()
                        .ToDictionary(static one => one.GetProperty("id").GetString()!, Rejection.Read)
                )
        );

    /// <summary>Finds the cluster's history with an empty upload, which needs no permission for any scope.</summary>
    public async Task<string> ReadHistoryAsync(CancellationToken cancellation) =>
        HistoryOf(await PostAsync("""{"writes":[]}"""u8.ToArray(), history: null, cancellation));

    /// <summary>
    /// Finds the last upload that the cluster has from a device id. It sends upload number 0, which is always rejected
    /// as out of step, and the rejection names the last upload.
    /// </summary>
    public async Task<LastUpload> ReadLastUploadAsync(string device, string history, CancellationToken cancellation)
    {
        var body = string.Create(CultureInfo.InvariantCulture, $$"""{"device":"{{device}}","number":0,"writes":[]}""");
        try
        {
            await PostAsync(Encoding.ASCII.GetBytes(body), history, cancellation);
        }
        catch (RaftClusterException rejected)
            when (rejected.Problem is { Code: Rejection.OutOfStepCode, Number: { } last })
        {
            return new LastUpload(last, rejected.Problem.Hash);
        }

        throw Requests.Malformed("the number of the device's last upload");
    }

    private static string PathOf(string table) => $"/v1/tables/{KeyPath.Encode(table)}";

    private static Call Get(string name, string target) =>
        new(HttpMethod.Get, target)
        {
            Name = name,
            PrefersLeader = true,
            OutlastsTimeout = true,
        };

    private static string HistoryOf(Attempt.Responded response) =>
        response.Headers.Session ?? throw Requests.Malformed("Raft-Session");

    /// <summary>
    /// Parses a response. A captive portal's login page also has status 200, and must not be accepted.
    /// </summary>
    private static T Read<T>(Attempt.Responded response, Func<JsonElement, T> read)
    {
        if (response.Status != HttpStatusCode.OK)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }

        try
        {
            using var json = RowJson.Parse(response.Body);
            return read(json.RootElement);
        }
        catch (Exception other) when (other is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw Requests.Malformed("JSON of the expected structure", inner: other);
        }
    }

    private static (List<SentRow> Rows, string? Next) PageOf(JsonElement page, bool keysOnly) =>
        (
            [
                .. page.GetProperty("items")
                    .EnumerateArray()
                    .Select(item => new SentRow(
                        item.GetProperty("key"u8).GetString()!,
                        keysOnly ? null : RowJson.BytesOf(item.GetProperty("value"u8)),
                        item.GetProperty("revision"u8).GetInt64()
                    )),
            ],
            page.TryGetProperty("next", out var next) ? next.GetString() : null
        );

    /// <summary>Flattens a batch of the feed into its changes. A delete gets a null value.</summary>
    private static List<SentRow> ChangesOf(JsonElement batch) =>
        [
            .. batch
                .GetProperty("events")
                .EnumerateArray()
                .SelectMany(static transaction =>
                {
                    var revision = transaction.GetProperty("revision"u8).GetInt64();
                    return transaction
                        .GetProperty("changes"u8)
                        .EnumerateArray()
                        .Select(change => new SentRow(
                            change.GetProperty("key"u8).GetString()!,
                            change.GetProperty("after"u8) is { ValueKind: JsonValueKind.Object } after
                                ? RowJson.BytesOf(after)
                                : null,
                            revision
                        ));
                }),
        ];

    private Task<Attempt.Responded> PostAsync(byte[] body, string? history, CancellationToken cancellation) =>
        SendAsync(
            new Call(HttpMethod.Post, "/v1/uploads")
            {
                Name = "replica.upload",
                Body = body,
                ContentType = "application/json",
                PrefersLeader = true,
                AdvancesSession = true,
                IsRepeatable = true,
                OutlastsTimeout = true,
            },
            history,
            cancellation
        );

    private async Task<Attempt.Responded> SendAsync(Call call, string? history, CancellationToken cancellation)
    {
        if (history is null)
        {
            return await user.SendAsync(call, cancellation);
        }

        // Each attempt takes the newest token. Suppose an upload is acknowledged during a long poll, and the cluster is
        // then rolled back. A retry of the poll with its older token would be accepted. Its response could then replace
        // the upload's token, and the device would never notice that the upload is lost.
        call = call with
        {
            NewestSession = () => store.Seen.TokenIn(history),
        };
        var response = await user.SendAsync(call, cancellation);
        // A site that is linked to the device's site may accept the token too, and respond with a token of its own. Do
        // not keep that one: later requests would pass there, although the device's revisions are not that site's.
        if (
            response.Headers is { Session: { } token, Revision: { } revision }
            && !SessionTracker.AreOfTwoSites(token, store.Seen.TokenIn(history))
        )
        {
            await store.ObserveAsync(history, token, revision, cancellation);
        }

        return response;
    }
}
