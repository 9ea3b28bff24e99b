using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Access;

namespace RaftCluster.Node.Http;

internal delegate ValueTask Handler(Call call);

/// <summary>
/// One path of the HTTP API, with its handlers and the rights that they need. It selects the handler by the HTTP
/// method, authenticates and authorizes the caller, parses the options, and then runs the handler.
/// </summary>
/// <remarks>
/// A request passes <see cref="RespondAsync"/>, <c>AuthenticateAsync</c>, <c>AdmitAsync</c>, <c>ServeAsync</c> and
/// <c>RunAsync</c>, in this order. Each may reject it. The two after the first are skipped if no token is needed. A
/// verb is an HTTP method with its handler. A site is another cluster that shares tables with this one.
/// </remarks>
/// <param name="Path">The path, as OpenAPI writes it.</param>
/// <param name="Verbs">Its verbs; a GET comes first.</param>
internal sealed record Route(string Path, params RouteVerb[] Verbs)
{
    /// <summary>The maximum number of verbs of a route. The metrics reserve this many slots for each route.</summary>
    public const int MaxVerbs = 6;

    /// <summary>The longest body of a transaction that is parsed to see whether it writes.</summary>
    public const int MaxShortTransaction = 8 << 10;

    /// <summary>Its verbs, with HEAD added after a GET that supports it.</summary>
    public RouteVerb[] Verbs { get; } =
        Verbs is [{ HasHead: true } first, .. var rest] ? [first, first with { Verb = "HEAD" }, .. rest] : Verbs;

    /// <summary>
    /// Whether its path names one item, such as a row, a lock or a table, rather than a collection or an action. Such a
    /// path ends in the parameter that identifies the item, as <c>/v1/locks/{name}</c> does.
    /// </summary>
    public bool NamesOneItem => Path.EndsWith('}');

    /// <summary>Whether it reads or writes rows. Such requests count in the node's load.</summary>
    public bool IsRowRequest { get; init; }

    /// <summary>Its name in the list of slow requests; null if the HTTP method says enough.</summary>
    public string? Operation { get; init; }

    /// <summary>The right that GET and HEAD need, if the node requires tokens.</summary>
    public Right RightToRead { get; init; } = Right.Admin;

    /// <summary>The right that all other methods need.</summary>
    public Right RightToWrite { get; init; } = Right.Admin;

    /// <summary>
    /// The part of the API that it belongs to, if a token's <c>without</c> list can exclude that part.
    /// </summary>
    public Capability Capability { get; init; }

    /// <summary>
    /// Checks that a token which is limited to some tables or keys (its scopes) stays within them. If null, such tokens
    /// are rejected for anything beyond monitoring.
    /// </summary>
    public Func<Call, Caller, Problem?>? CheckScope { get; init; }

    /// <summary>
    /// Returns the effective caller for another site's token; null if such tokens have no access here.
    /// </summary>
    public Func<Call, Caller, Caller?>? ForSites { get; init; }

    /// <summary>Whether a read replica's token reaches its handlers, which then check what it asks for.</summary>
    public bool AdmitsReplicas { get; init; }

    /// <summary>Whether it may address a table without a leader, and so accepts the options for replicas.</summary>
    public bool AcceptsReplicaOptions { get; init; }

    /// <summary>Whether its responses have no end, as feeds and sockets. Their duration is not measured.</summary>
    public bool IsEndless { get; init; }

    /// <summary>
    /// Whether its requests refer to something that exists at one site only, such as a device's uploads. A request is
    /// then rejected if its session token was issued by another site.
    /// </summary>
    public bool StaysAtSite { get; init; }

    private static int _routeCount;

    /// <summary>Its index among all routes, by which the metrics find its counters.</summary>
    public int Number { get; } = Interlocked.Increment(ref _routeCount) - 1;

    public ValueTask RespondAsync(Call call)
    {
        call.Route = this;
        for (var index = 0; index < Verbs.Length; index++)
        {
            if (Verbs[index].Verb == call.Method)
            {
                call.Verb = index;
                call.IsRowRequest = IsRowRequest;
                var right = call.IsWrite ? RightToWrite : RightToRead;
                return call.Api.Authenticator is { } authenticator && right != Right.None
                    ? AuthenticateAsync(call, authenticator, right)
                    : ServeAsync(call);
            }
        }

        var allow = string.Join(", ", Verbs.Select(verb => verb.Verb));
        return call.RejectAsync(
            new Problem(
                ProblemCode.MethodNotAllowed,
                $"{Path} does not support the method {call.Method}; it supports {allow}",
                "method"
            )
            {
                Allow = allow,
            }
        );
    }

    // Authenticates the caller. An unknown token may be newer than this node's rows, so the node catches up before it
    // rejects one.
    private ValueTask AuthenticateAsync(Call call, Authenticator authenticator, Right right)
    {
        // The node that forwarded a request has accepted its token already, and the token may have expired since then.
        // WasAdmitted accepts a token for a few minutes after its expiry.
        var credentials = HttpCredentials.Of(call.Request, call.Api.Options.Security) with
        {
            WasAdmitted = call.IsForwardedByNode,
        };
        call.AuthorizedAt = AccessMark.Of(call.Api.Store.Applied);
        return authenticator.Find(credentials) is { } caller ? AdmitAsync(call, caller, right) : CatchUpAndAdmitAsync();

        async ValueTask CatchUpAndAdmitAsync()
        {
            var startedAt = call.Api.Time.GetTimestamp();
            var (newest, problem) = await authenticator.FindNewestAsync(credentials);
            var waited = call.Api.Time.GetElapsedTime(startedAt);
            await (newest is null ? RejectAsync(call, problem!) : AdmitAsync(call, newest, right, waited));
        }
    }

    /// <summary>Checks the limits and the rights of an authenticated caller, and then serves the request.</summary>
    private ValueTask AdmitAsync(Call call, Caller caller, Right right, TimeSpan waited = default)
    {
        call.Caller = caller = RightsOf(call, caller);
        // EnterAccount counts the request against the caller's limits, and returns the error if one is exceeded.
        if (call.EnterAccount(caller, KindOf(call)) is { } limited)
        {
            return call.RejectAsync(limited);
        }

        return CheckAccess(call, caller, right) is { } problem ? RejectAsync(call, problem) : ServeAsync(call, waited);
    }

    /// <summary>The caller with the rights that it has in this request.</summary>
    private Caller RightsOf(Call call, Caller caller)
    {
        // A caller's roles may let it read more rows than it may write.
        caller = call.IsWrite ? caller : caller.AsReader();
        if (caller.Right == Right.Site)
        {
            caller = ForSites?.Invoke(call, caller) ?? caller;
        }

        return caller;
    }

    /// <summary>
    /// The kind under which a request counts against its caller's limits. Whether a transaction writes is known only
    /// from its body. A long one counts as a write, so that its body is not read only to be rejected.
    /// </summary>
    private RequestKind KindOf(Call call) =>
        Verbs[call.Verb].Kind switch
        {
            RequestKind.Transaction when call.Request.ContentLength is null or > MaxShortTransaction =>
                RequestKind.Write,
            var kind => kind,
        };

    /// <summary>Rejects a request, and records that in the audit log if its handler is an audited one.</summary>
    private ValueTask RejectAsync(Call call, Problem problem) =>
        Audited.NameOf(Verbs[call.Verb].Handler) is { } action
            ? Audited.RejectAsync(call, action, problem)
            : call.RejectAsync(problem);

    /// <summary>
    /// Checks the caller again when its body has arrived, because a client can make that take hours. The rest of the
    /// request runs with the caller's present rights.
    /// </summary>
    /// <returns>Why it may not go on; null if it may.</returns>
    public Problem? Readmit(Call call)
    {
        if (call.Caller is null)
        {
            return null;
        }

        var credentials = HttpCredentials.Of(call.Request, call.Api.Options.Security) with { WasAdmitted = true };
        if (call.Api.Authenticator!.Find(credentials) is not { } caller)
        {
            return Authenticator.NoLongerAuthorized;
        }

        call.Caller = RightsOf(call, caller);
        return CheckAccess(call, call.Caller, call.IsWrite ? RightToWrite : RightToRead);
    }

    /// <summary>Whether a long-running request is still authorized, because its token may have been revoked.</summary>
    public bool IsStillAuthorized(Call call)
    {
        // The request needed no token.
        if (call.Caller is null)
        {
            return true;
        }

        if (call.Api.Authenticator!.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security)) is not { } caller)
        {
            return false;
        }

        // A feed that an administrator has opened includes the rows of tokens, so its caller must stay one.
        if (call.Caller.Right == Right.Admin && caller.Right != Right.Admin)
        {
            return false;
        }

        var right = call.IsWrite ? RightToWrite : RightToRead;
        return CheckAccess(call, call.IsWrite ? caller : caller.AsReader(), right) is null;
    }

    // Returns the error, or null if access is allowed. Identify (reading one's own name and rights) is open to every
    // valid token.
    private Problem? CheckAccess(Call call, Caller caller, Right right) =>
        right == Permissions.Identify || (AdmitsReplicas && caller.Right == Right.Replica)
            ? null
            : caller.Require(right) ?? caller.Require(Capability) ?? CheckScopes(call, caller, right);

    private Problem? CheckScopes(Call call, Caller caller, Right right)
    {
        // Scopes limit only the access to rows, and monitoring reads none.
        if (!caller.IsLimited || right <= Right.Monitor)
        {
            return null;
        }

        return CheckScope is null ? caller.OutOfScope($"{call.Method} {Path}") : CheckScope(call, caller);
    }

    // Parses and checks the request's options, and runs the handler. Each step returns its error, or null.
    private ValueTask ServeAsync(Call call, TimeSpan waited = default)
    {
        var problem =
            call.ReadOptions()
            ?? RejectIfLate(call, waited)
            ?? RejectReplicaOptions(call)
            ?? RejectUncheckedCondition(call)
            ?? AdmitConditionalWrite(call)
            ?? ReserveIfLongLived(call);
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        if (call.Api.IsWithdrawn() && !IsAboutThisNode(call))
        {
            return call.Options.IsForwarded
                ? call.RespondAsync(new Result.NotLeader())
                : call.RejectAsync(Withdrawal.Rejection(call.Api));
        }

        return UnreadBody.IsIn(call, Verbs[call.Verb]) ? CheckBodyAndRunAsync(call) : RunAsync(call);
    }

    /// <summary>Whether a request asks for this node's own state or rows, which even a withdrawn node tells.</summary>
    private bool IsAboutThisNode(Call call) =>
        !call.IsWrite
        && (
            RightToRead <= Right.Monitor
            || Path.Split('/') is [_, _, "node" or "cluster", ..]
            || (IsRowRequest && call.Options.Consistency == ReadConsistency.Local)
        );

    /// <summary>
    /// Runs a handler that reads no body, unless the request has a body with a setting that would be ignored.
    /// </summary>
    private async ValueTask CheckBodyAndRunAsync(Call call) =>
        await (
            await UnreadBody.CheckAsync(call, this, Verbs[call.Verb]) is { } ignored
                ? RejectAsync(call, ignored)
                : RunAsync(call)
        );

    /// <summary>
    /// Runs the handler. A client may ask to see all writes, although those of other sites can be missing here. The
    /// response then reports that in a header, whose value is <c>Covers</c>.
    /// </summary>
    private ValueTask RunAsync(Call call)
    {
        var isOfTable = call.TableText.Length > 0;
        if (IsRowRequest && isOfTable && Coverage.AsksForAllWrites(call))
        {
            var mayGoToHome = call.IsWrite || call.KeyText.Length > 0;
            call.Covers = Coverage.Of(call, TableOf(call), mayGoToHome);
        }

        return call.Options.OtherSites is null ? Verbs[call.Verb].Handler(call) : ServeFromOtherSiteAsync(call);
    }

    // Serves a request whose session token also has positions at other sites. For a table in the path, it first waits
    // until what the session saw there has been replicated here. A handler that finds its tables in the body or in a
    // parameter does that waiting itself.
    private ValueTask ServeFromOtherSiteAsync(Call call)
    {
        var verb = Verbs[call.Verb];

        // Revisions and locks belong to one site. So does whatever an exempt verb renews or releases, such as a lease.
        var staysAtSite =
            StaysAtSite || verb.Kind == RequestKind.Exempt || !call.Options.Fences.IsEmpty || call.Query.Has("rev");
        if (
            staysAtSite
            && SessionCheck.RejectIfJustArrived(call, "a revision, lease, lock, device or document") is { } problem
        )
        {
            return call.RejectAsync(problem);
        }

        return call.TableText.Length > 0 && call.Api.Sites.Sessions.MustWait(call, TableOf(call))
            ? WaitAndServeAsync(call, verb.Handler)
            : verb.Handler(call);
    }

    private static async ValueTask WaitAndServeAsync(Call call, Handler handler) =>
        await (
            await call.Api.Sites.Sessions.WaitAsync(call, [TableOf(call)]) is { } late
                ? call.RejectAsync(late)
                : handler(call)
        );

    // The decoded name of the table in the path. Most names have no escapes, and need no decoding. For an invalid name
    // it returns kv, which is never shared, and leaves the rejection to the handler.
    private static string TableOf(Call call)
    {
        if (TableNames.IsValid(call.TableText))
        {
            return call.TableText;
        }

        return TablePath.Read(call, out var table) is null ? table : TableNames.KeyValue;
    }

    private static Problem? RejectIfLate(Call call, TimeSpan waited) =>
        waited == TimeSpan.Zero || call.MayStartAfter(waited)
            ? null
            : new(ProblemCode.NotCaughtUp, "the request timed out while its token was being verified; nothing was done")
            {
                Retryable = true,
            };

    /// <summary>
    /// Rejects a condition that the handler would ignore. A read without an ETag passes with tags in If-None-Match:
    /// none of them can match, and caches send those that a proxy has made up.
    /// </summary>
    private Problem? RejectUncheckedCondition(Call call)
    {
        var (options, verb) = (call.Options, Verbs[call.Verb]);
        if (options.IfMatch is not null && !verb.Checks(HeaderNames.IfMatch))
        {
            return Unchecked(call, HeaderNames.IfMatch);
        }

        return options.IfNoneMatch is { } tags && (call.IsWrite || tags.Any) && !verb.Checks(HeaderNames.IfNoneMatch)
            ? Unchecked(call, HeaderNames.IfNoneMatch)
            : null;
    }

    private Problem Unchecked(Call call, string header) =>
        Problem.Malformed(
            header,
            $"{header} is not allowed on {call.Method} {Path}, which can't check it; nothing was done"
                + (IsRowRequest && call.IsWrite ? ". Put conditions on rows into the body of a transaction" : "")
        );

    // A write with If-Match or If-None-Match compares a row, so the caller's limit on reads applies too.
    private Problem? AdmitConditionalWrite(Call call) =>
        Verbs[call.Verb].Kind == RequestKind.Write && call.Options.Condition is not null ? call.AdmitRead() : null;

    private Problem? RejectReplicaOptions(Call call) =>
        AcceptsReplicaOptions ? null : TableDispatch.RejectLeaderlessOptions(call);

    // A request that may stay open for long needs memory from the budget for such requests.
    private Problem? ReserveIfLongLived(Call call) =>
        Verbs[call.Verb].StaysOpen || call.Options.Wait > OpenRequests.LongWait
            ? OpenRequests.ReserveStream(call)
            : null;
}
