using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// <c>GET /v1/changes</c>: the change feed, which lists what each transaction did to which row. It is served from this
/// node's own history.
/// </summary>
/// <remarks>
/// A request passes these steps in order, and skips those that it does not need: wait for other sites, verify the
/// session token, verify <c>Last-Event-ID</c>, and send the feed. A step that waits first calls <c>query.Check</c>, so
/// that a request which is rejected anyway does not wait.
/// </remarks>
internal static class ReadChanges
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem = FeedParameters.Read(in call.Query, call.Request.Headers, call.Api.History, out var query);
        if (problem is not null || query is null)
        {
            return call.RejectAsync(problem!);
        }

        if (call.Options.OtherSites is not null)
        {
            return WaitForOtherSitesAsync(call, query);
        }

        return VerifySessionIfAheadAsync(call, query);
    }

    /// <summary>
    /// Handles a session that has also used other sites (clusters that share tables). A new feed waits until what the
    /// session saw there has been replicated here.
    /// </summary>
    private static async ValueTask WaitForOtherSitesAsync(Call call, FeedQuery query)
    {
        var api = call.Api;
        var problem = query.Check(call, out _);
        if (query.From > 0 || query.ResumeAt is not null)
        {
            // A feed that continues need not wait, because it gets those changes as events when they arrive. But its
            // position must be a revision of this site, so the session's last response must have come from here.
            problem = SessionCheck.RejectIfJustArrived(call, "the position of a feed") ?? problem;
        }
        else if (problem is null)
        {
            var tables = query.Filter.TableName is { } table ? [table] : api.Sites.Sessions.SharedTables;
            var wait = call.Options.Wait > TimeSpan.Zero ? call.Options.Wait : api.Options.Wait;
            problem = await api.Sites.Sessions.WaitAsync(call, tables, wait);
        }

        await (problem is null ? VerifySessionIfAheadAsync(call, query) : call.RejectAsync(problem));
    }

    /// <summary>
    /// A session token that is ahead of this node is "undecided": either the node lags, or the cluster has lost that
    /// revision. The node then catches up with the leader to find out. A reader that asks for session consistency
    /// also waits at a node that is known to lag, so that its feed does not begin before what it has seen.
    /// </summary>
    private static ValueTask VerifySessionIfAheadAsync(Call call, FeedQuery query) =>
        call.Options.IsSessionUndecided || StartsInSession(call, query)
            ? VerifySessionAsync(call, query)
            : CheckLastEventAsync(call, query);

    private static bool StartsInSession(Call call, FeedQuery query) =>
        call.Options.Consistency == ReadConsistency.Session && query is { From: null or 0, ResumeAt: null };

    private static async ValueTask VerifySessionAsync(Call call, FeedQuery query)
    {
        Problem? problem;
        // Use the node's default timeout. The request's own is the time to wait for events, and may be zero.
        using (var deadline = Deadline.Start(call.Api.Options.Wait, call.Api))
        {
            problem = query.Check(call, out _) ?? await SessionCheck.SettleAsync(call, deadline);
            if (problem is null && StartsInSession(call, query))
            {
                problem = await ReadAdmission.WaitUntilFreshAsync(call, deadline);
            }
        }

        await (problem is null ? CheckLastEventAsync(call, query) : call.RejectAsync(problem));
    }

    private static ValueTask CheckLastEventAsync(Call call, FeedQuery query)
    {
        // The parameter "from" may name a future revision. But Last-Event-ID names one that the reader has seen, so the
        // cluster must have reached it. The query then starts at the revision after that one.
        if (query is { FromField: HeaderNames.LastEventId, From: { } next })
        {
            var lastSeen = next - 1;
            if (lastSeen > call.Api.Store.Applied.Revision)
            {
                return RespondAheadAsync(call, query, lastSeen);
            }
        }

        return RespondAsync(call, query);
    }

    /// <summary>
    /// Handles a reader that has seen more than this node has: either the node lags, or the cursor is from another
    /// cluster.
    /// </summary>
    private static async ValueTask RespondAheadAsync(Call call, FeedQuery query, long seen)
    {
        var problem = query.Check(call, out _) ?? await query.CheckSeenAsync(call, seen);
        await (problem is null ? RespondAsync(call, query) : call.RejectAsync(problem));
    }

    private static ValueTask RespondAsync(Call call, FeedQuery query)
    {
        var defaultForm = query.IsDebezium ? FeedForm.Lines : FeedForm.Events;
        var api = call.Api;
        var form = FeedForms.Of(call.Request.Headers.Accept.ToString(), defaultForm);
        if (query.Check(call, out var revision) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        // A reader may start before its table is created, but it may also have misspelled the name.
        if (
            query.Filter.TableName is [not '$', ..] table and not TableNames.KeyValue
            && RequestRouter.Find(api, table) is null
        )
        {
            call.Response.Headers[HeaderNames.TableAbsent] = "true";
        }

        if (call.IsHead)
        {
            SetHeaders(call, form, revision);
            return default;
        }

        // Enter takes one of the node's slots for readers, which FollowAsync releases. It fails if none is free.
        return FeedQuery.Enter(api.Feeds) is { } full
            ? call.RejectAsync(full)
            : FollowAsync(call, query, form, revision);
    }

    private static async ValueTask FollowAsync(Call call, FeedQuery query, FeedForm form, long revision)
    {
        var hub = call.Api.Feeds;
        try
        {
            using var feed = query.Open(call, revision);
            SetHeaders(call, form, revision);
            using var budget = new ResponseSlice(call.Api.Budgets.FeedEvents, call.BudgetOwner);
            var writer = new FeedWriter(call.Response.BodyWriter, form, hub.CursorSuffix, budget)
            {
                // Readers of Debezium lines pass each one on to a topic or a table, so they get no notices.
                HasChangesOnly = query.IsDebezium && form == FeedForm.Lines,
                Sessions = FeedForms.AsksForSessions(call.Request.Headers.Accept.ToString(), form) ? call.Api : null,
            };
            if (form == FeedForm.Batch)
            {
                await new FeedBatch(call, feed, writer, query.FromField).RunAsync();
            }
            else
            {
                await new FeedStream(call, feed, writer).RunAsync();
            }
        }
        finally
        {
            hub.Leave();
        }
    }

    private static void SetHeaders(Call call, FeedForm form, long revision)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        var headers = call.Response.Headers;
        headers.ContentType = FeedForms.TypeOf(form);
        CacheHeaders.ForbidStoring(call.Response);
        headers.XContentTypeOptions = "nosniff";
        // A proxy that buffers the response would delay events.
        headers["X-Accel-Buffering"] = "no";
    }
}
