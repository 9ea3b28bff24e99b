using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Leaderless;

namespace RaftCluster.Node.Http;

/// <summary>Handles one request.</summary>
internal delegate ValueTask Handler(Call call);

/// <summary>
/// One path of the HTTP API, with its handlers and the rights that they need. It selects the handler by the HTTP
/// method, authenticates and authorizes the caller, parses the options, and then runs the handler.
/// </summary>
/// <param name="Path">The path, as OpenAPI writes it.</param>
/// <param name="Verbs">Its verbs; a GET comes first.</param>
internal sealed record Route(string Path, params RouteVerb[] Verbs)
{
    /// <summary>The maximum number of verbs of a route.</summary>
    public const int MaxVerbs = 6;

    /// <summary>The longest body of a transaction that is parsed to see whether it writes.</summary>
    public const int MaxShortTransaction = 8 << 10;

    /// <summary>Its verbs, with HEAD added after a GET that supports it.</summary>
    public RouteVerb[] Verbs { get; } =
        Verbs is [{ HasHead: true } get, .. var rest] ? [get, get with { Verb = "HEAD" }, .. rest] : Verbs;

    /// <summary>Whether it reads or writes rows. Such requests count in the node's load.</summary>
    public bool IsRowRequest { get; init; }

    /// <summary>The right that GET and HEAD need, if the node requires tokens.</summary>
    public Right RightToRead { get; init; } = Right.Admin;

    /// <summary>The right that all other methods need.</summary>
    public Right RightToWrite { get; init; } = Right.Admin;

    /// <summary>The part of the API that it belongs to, if <c>without</c> can take that away.</summary>
    public Capability Capability { get; init; }

    /// <summary>
    /// Checks that a request stays within a limited token's scopes. If null, limited tokens are rejected for anything
    /// beyond monitoring.
    /// </summary>
    public Func<Call, Caller, Problem?>? CheckScope { get; init; }

    /// <summary>
    /// Returns the effective caller for another site's token; null if such tokens have no access here.
    /// </summary>
    public Func<Call, Caller, Caller?>? ForSites { get; init; }

    /// <summary>Whether it may address a table without a leader, and so accepts the options for replicas.</summary>
    public bool AcceptsReplicaOptions { get; init; }

    /// <summary>Whether its responses have no end, as feeds and sockets. Their duration is not measured.</summary>
    public bool IsEndless { get; init; }

    private static int _count;

    /// <summary>Its index among all routes.</summary>
    public int Number { get; } = Interlocked.Increment(ref _count) - 1;

    /// <summary>Handles a request to this path.</summary>
    public ValueTask RespondAsync(Call call)
    {
        call.Route = this;
        for (var at = 0; at < Verbs.Length; at++)
        {
            if (Verbs[at].Verb == call.Method)
            {
                call.Verb = at;
                call.IsRowRequest = IsRowRequest;
                var right = call.IsWrite ? RightToWrite : RightToRead;
                return call.Api.Authenticator is { } authenticator && right != Right.None
                    ? AdmitAsync(call, authenticator, right)
                    : ServeAsync(call);
            }
        }

        var allow = string.Join(", ", Verbs.Select(verb => verb.Verb));
        return call.RejectAsync(
            new Problem(ProblemCode.MethodNotAllowed, $"{Path} knows {allow}, not {call.Method}", "method")
            {
                Allow = allow,
            }
        );
    }

    // Authenticates the caller. An unknown token may be newer than this node's rows, so the node catches up before it
    // rejects one.
    private ValueTask AdmitAsync(Call call, Authenticator authenticator, Right right)
    {
        var credentials = HttpCredentials.Of(call.Request, call.Api.Options.Security);
        return authenticator.Find(credentials) is { } caller ? AdmitAsync(call, caller, right) : CatchUpAndAdmitAsync();

        async ValueTask CatchUpAndAdmitAsync()
        {
            var (newest, problem) = await authenticator.FindNewestAsync(credentials);
            await (newest is null ? RejectAsync(call, problem!) : AdmitAsync(call, newest, right));
        }
    }

    private ValueTask AdmitAsync(Call call, Caller caller, Right right)
    {
        caller = call.IsWrite ? caller : caller.AsReader();
        if (caller.Right == Right.Site)
        {
            caller = ForSites?.Invoke(call, caller) ?? caller;
        }

        call.Caller = caller;
        if (call.EnterAccount(caller, KindOf(call)) is { } limited)
        {
            return call.RejectAsync(limited);
        }

        return CheckAccess(call, caller, right) is { } problem ? RejectAsync(call, problem) : ServeAsync(call);
    }

    /// <summary>A long transaction counts as a write, so that its body is not read only to be rejected.</summary>
    private RequestKind KindOf(Call call) =>
        Verbs[call.Verb].Kind switch
        {
            RequestKind.Transaction when call.Request.ContentLength is null or > MaxShortTransaction =>
                RequestKind.Write,
            var kind => kind,
        };

    private ValueTask RejectAsync(Call call, Problem problem) =>
        Audited.NameOf(Verbs[call.Verb].Handler) is { } action
            ? Audited.RejectAsync(call, action, problem)
            : call.RejectAsync(problem);

    /// <summary>Whether a long-running request is still authorized, because its token may have been revoked.</summary>
    public bool IsStillAuthorized(Call call) =>
        call.Caller is null
        || (
            call.Api.Authenticator!.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security)) is { } caller
            // An administrator's feed includes the tokens, so it needs that right throughout.
            && (call.Caller.Right < Right.Admin || caller.Right == Right.Admin)
            && CheckAccess(call, call.IsWrite ? caller : caller.AsReader(), call.IsWrite ? RightToWrite : RightToRead)
                is null
        );

    private Problem? CheckAccess(Call call, Caller caller, Right right) =>
        right == Permissions.Identify
            ? null
            : caller.Require(right) ?? caller.Require(Capability) ?? CheckScopes(call, caller, right);

    private Problem? CheckScopes(Call call, Caller caller, Right right)
    {
        if (!caller.IsLimited || right <= Right.Monitor)
        {
            return null;
        }

        return CheckScope is null ? caller.OutOfScope($"{call.Method} {Path}") : CheckScope(call, caller);
    }

    private ValueTask ServeAsync(Call call) =>
        (call.ReadOptions() ?? (AcceptsReplicaOptions ? null : TableDispatch.Reject(call)) ?? Reserve(call))
            is { } problem
            ? call.RejectAsync(problem)
            : Verbs[call.Verb].Handler(call);

    // A request that may stay open for long needs memory from the budget for such requests.
    private Problem? Reserve(Call call) =>
        Verbs[call.Verb].StaysOpen || call.Options.Wait > OpenRequests.LongWait
            ? OpenRequests.ReserveStream(call)
            : null;
}
