using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Decides whether an HTTP request is served in this cluster or at another site. Sites are clusters that share a table.
/// A row of such a table may have a home: the one site that may write it. Requests for such rows are checked here, and
/// then handed to <see cref="HomeWrite"/>, which forwards them. All others go to the usual local handlers.
/// </summary>
internal sealed class SharedHandlers : ISharedHandlers
{
    public Task? TryServeAtHome(Call call, Handler serveLocally) =>
        TryRouteRow(call, serveLocally) ?? RetryHandlers.TryDelayRow(call, serveLocally);

    private static Task? TryRouteRow(Call call, Handler serveLocally)
    {
        if (!HomeRouter.MayRouteToHome(call) || !TryReadRow(call, out var table, out var key))
        {
            return null;
        }

        // Revisions differ between sites, so a read at a revision is served here.
        var isReadAtRevision = !call.IsWrite && call.Query.Has("rev");
        if (isReadAtRevision)
        {
            return null;
        }

        // The route is null if the row has no home.
        if (HomeRouter.HomeOf(call, table, key) is not { } route)
        {
            return null;
        }

        // This site is the home. Only the retry of a write that was sent to a former home needs more than a local
        // response, because that site may have applied it.
        if (route.IsLocal && !HomeIdempotencyKeys.WasSent(call))
        {
            return null;
        }

        return RespondAsync(call, route, serveLocally).AsTask();
    }

    public Task? TryTransactAtHome(Call call, TransactionInput input, byte[] body) =>
        HomeRouter.MayRouteToHome(call) && HomeRouter.HomeOf(call, [input]) is { } route
            ? SendTransactionAsync(call, route, input, body).AsTask()
            : RetryHandlers.TryDelayTransaction(call, input, body);

    public Task? TryBatchAtHome(Call call, BatchItem[] items, byte[] body) =>
        HomeRouter.MayRouteToHome(call) && HomeRouter.HomeOf(call, items.Select(static item => item.Input)) is { } route
            ? SendBatchAsync(call, route, items, body).AsTask()
            : RetryHandlers.TryDelayBatch(call, items, body);

    public ValueTask ServeVersionsAsync(Call call, Table table) => SharedRow.RespondAsync(call, table);

    public Caller? CallerForRows(Call call, Caller site) =>
        TablePath.Read(call, out var table) is null ? SiteRights.ForRows(call, site, table) : null;

    public Caller? CallerForTransactions(Call call, Caller site) => SiteRights.ForTransactions(call, site);

    public ValueTask<Check> CheckLinksAsync(Call call, bool asksLeader) => SiteReadiness.CheckAsync(call, asksLeader);

    /// <summary>
    /// Reads which row a request is for. The key is empty for a POST, which generates one. It returns false if the
    /// request is not for one row, or is invalid, which the local handler then reports.
    /// </summary>
    private static bool TryReadRow(Call call, out string table, out byte[] key)
    {
        key = [];
        var pathProblem = TablePath.Read(call, out table);
        if (pathProblem is not null)
        {
            return false;
        }

        if (call.KeyText.Length == 0)
        {
            return HttpMethods.IsPost(call.Method);
        }

        var keyProblem = Routes.ReadKey(call, out key);
        return keyProblem is null;
    }

    private static ValueTask SendTransactionAsync(Call call, HomeRoute route, TransactionInput input, byte[] body)
    {
        var channel = new HomeChannel(
            call,
            row: null,
            body,
            () => WritePath.RunAsync(call, new TransactionWrite(input), body)
        );
        var keys = HomeIdempotencyKeys.Of(call, body);
        var write = new HomeWrite(call, route, channel, isSingleRow: false);
        return HomeQuota.Of(call, route, StoredBytes.GrowthOf(call, [input])) is { } quota
            ? quota.WriteAsync(write, channel, keys, body)
            : write.WriteAsync(keys);
    }

    private static ValueTask SendBatchAsync(Call call, HomeRoute route, BatchItem[] items, byte[] body)
    {
        // These are the items' idempotency keys; null if no item has one. A limited caller may use only some rows.
        var keys = HomeIdempotencyKeys.Of(call, items, body);
        var sent =
            keys is not null && call.Caller is { IsLimited: true } caller ? WithCallerScopedKeys(body, caller) : body;
        var channel = new HomeChannel(call, row: null, sent, () => BatchWrite.RunAsync(call, items, body))
        {
            Originals =
                keys is not null && call.Caller is { IsLimited: true } or { OutcomeOwner: not null }
                    ? OriginalsOf(call, items)
                    : null,
        };
        var write = new HomeWrite(call, route, channel, isSingleRow: false);
        var inputs = items.Select(static item => item.Input);

        // A batch is sent or rejected whole. Only its keys must fit, so that one large value fails no other item.
        return HomeQuota.Of(call, route, StoredBytes.GrowthOf(call, inputs)) is { } quota
            ? quota.WriteAsync(write, channel, keys, body, items.Length, StoredBytes.KeyGrowthOf(inputs))
            : write.WriteAsync(keys);
    }

    /// <summary>Checks a request for one row, and lets <see cref="HomeWrite"/> serve it.</summary>
    private static async ValueTask RespondAsync(Call call, HomeRoute route, Handler serveLocally)
    {
        // The home sees only this site's token, so the caller's rights are checked here.
        var problem = RequestAccess.CheckKeys(call, TouchedKeys.Row(route.Table, route.Key, call.MayChange));

        problem ??= RejectUntranslatableLease(call, route);
        byte[] body = [];
        if (problem is null && call.IsWrite)
        {
            (problem, body) = await PeekBodyAsync(call);
        }

        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var channel = new HomeChannel(call, route, body, () => serveLocally(call));
        var homeWrite = new HomeWrite(call, route, channel, isSingleRow: true);
        if (!call.IsWrite)
        {
            await homeWrite.ReadAsync();
            return;
        }

        var keys = HomeIdempotencyKeys.Of(call, body);
        RowGrowth growth = new(route.Table, route.Key, body.Length, Replaces: HttpMethods.IsPut(call.Method));
        var quota = HttpMethods.IsDelete(call.Method) ? null : HomeQuota.Of(call, route, [growth]);
        await (quota is null ? homeWrite.WriteAsync(keys) : quota.WriteAsync(homeWrite, channel, keys, body));
    }

    /// <summary>
    /// Lease ids differ between sites. So a request that names a lease can go to another site only if that id can be
    /// translated, which needs a PUT with a valid id (not 0).
    /// </summary>
    private static Problem? RejectUntranslatableLease(Call call, HomeRoute route)
    {
        if (route.RemoteHome is not { } remoteHome || !call.Query.Has("lease"))
        {
            return null;
        }

        var canBeTranslated = HttpMethods.IsPut(call.Method) && EarlyRejection.LeaseNamed(call) != 0;
        return canBeTranslated ? null : HomeWrite.ForeignLeaseError(remoteHome);
    }

    /// <summary>
    /// Copies the body and leaves it unread, because this cluster may still serve the request itself.
    /// </summary>
    public static async ValueTask<(Problem? Problem, byte[] Body)> PeekBodyAsync(Call call)
    {
        // The site that serves the request checks the flag's value, and the length of the row itself.
        var maxLength = RowLimits.MaxJsonBody(call, isImport: call.Query.Has("import"));
        var (problem, read) = await RequestBody.ReadAsync(call, maxLength);
        var body = read.ToArray();
        if (problem is null)
        {
            call.Request.BodyReader.AdvanceTo(read.Start);
        }

        return (problem, body);
    }

    /// <summary>
    /// The home sees one token for all callers of this site, so the idempotency keys must identify the caller.
    /// </summary>
    private static byte[] WithCallerScopedKeys(byte[] batch, Caller caller)
    {
        var json = JsonNode.Parse(batch)!;
        foreach (var item in json["items"]!.AsArray())
        {
            if ((string?)item![BatchItem.KeyMember] is { } key)
            {
                item[BatchItem.KeyMember] = caller.OutcomeKeyFor(key);
            }
        }

        return Encoding.UTF8.GetBytes(json.ToJsonString());
    }

    /// <summary>The keys and hashes that the items have here, which they also have in a retry at any site.</summary>
    private static byte[] OriginalsOf(Call call, BatchItem[] items)
    {
        var texts = items.Select(item =>
            (JsonNode)(BatchWrite.KeyOf(call, item) is { } key ? $"{key.RequestHash}{key.Key}" : "")
        );
        return Encoding.UTF8.GetBytes($"\"{BatchWrite.OriginalsMember}\":{new JsonArray([.. texts]).ToJsonString()}");
    }
}
