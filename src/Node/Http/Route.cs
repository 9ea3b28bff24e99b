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
    public const int MostVerbs = 6;

    /// <summary>Its verbs, with HEAD added after a GET that supports it.</summary>
    public RouteVerb[] Verbs { get; } = Verbs is [{ HasHead: true } get, .. var rest] ? [get, get with { Verb = "HEAD" }, .. rest] : Verbs;

    /// <summary>Whether it reads or writes rows. Such requests count in the node's load.</summary>
    public bool IsOfRows { get; init; }

    /// <summary>The right that GET and HEAD need, if the node requires tokens.</summary>
    public Right ToRead { get; init; } = Right.Admin;

    /// <summary>The right that all other methods need.</summary>
    public Right ToWrite { get; init; } = Right.Admin;

    /// <summary>
    /// Checks that a request stays within a limited token's scopes. If null, limited tokens are rejected for anything
    /// beyond monitoring.
    /// </summary>
    public Func<Call, Caller, Problem?>? Limit { get; init; }

    /// <summary>
    /// Returns the effective caller for another site's token; null if such tokens have no access here.
    /// </summary>
    public Func<Call, Caller, Caller?>? ForSites { get; init; }

    /// <summary>Whether it may address a table without a leader, and so accepts the options for replicas.</summary>
    public bool IsOfCopies { get; init; }

    /// <summary>Whether its responses have no end, as feeds and sockets. Their duration is not measured.</summary>
    public bool IsEndless { get; init; }

    private static int _made;

    /// <summary>Its index among all routes.</summary>
    public int Number { get; } = Interlocked.Increment(ref _made) - 1;

    /// <summary>Handles a request to this path.</summary>
    public ValueTask AnswerAsync(Call call)
    {
        call.Route = this;
        for (var at = 0; at < Verbs.Length; at++)
        {
            if (Verbs[at].Verb == call.Method)
            {
                call.Verb = at;
                call.IsOfRows = IsOfRows;
                return call.Api.Authenticator is { } authenticator && (call.IsWrite ? ToWrite : ToRead) is not Right.None and var right
                    ? AdmitAsync(call, authenticator, right)
                    : ServeAsync(call);
            }
        }

        var allow = string.Join(", ", Verbs.Select(verb => verb.Verb));
        return call.RefuseAsync(new Problem(
            ProblemCode.MethodNotAllowed, $"{Path} knows {allow}, not {call.Method}", "method")
        { Allow = allow });
    }

    private ValueTask AdmitAsync(Call call, Authenticator authenticator, Right right)
    {
        var shown = HttpCredentials.Of(call.Request, call.Api.Options.Security);
        return authenticator.Find(shown) is { } caller ? AdmitAsync(call, caller, right) : AskAsync();

        async ValueTask AskAsync()
        {
            var (newest, problem) = await authenticator.FindNewestAsync(shown);
            await (newest is null ? RefuseAsync(call, problem!) : AdmitAsync(call, newest, right));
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
        return Refusal(call, caller, right) is { } problem ? RefuseAsync(call, problem) : ServeAsync(call);
    }

    private ValueTask RefuseAsync(Call call, Problem problem) =>
        Audited.NameOf(Verbs[call.Verb].Answer) is { } action ? Audited.RefuseAsync(call, action, problem) : call.RefuseAsync(problem);

    /// <summary>Whether a long-running request is still authorized, because its token may have been revoked.</summary>
    public bool StillAdmits(Call call) =>
        call.Caller is null
        || (call.Api.Authenticator!.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security)) is { } caller
            // An administrator's feed includes the tokens, so it needs that right throughout.
            && (call.Caller.Right < Right.Admin || caller.Right == Right.Admin)
            && Refusal(call, call.IsWrite ? caller : caller.AsReader(), call.IsWrite ? ToWrite : ToRead) is null);

    private Problem? Refusal(Call call, Caller caller, Right right) =>
        caller.Require(right) ?? CheckLimits(call, caller, right);

    private Problem? CheckLimits(Call call, Caller caller, Right right)
    {
        if (!caller.IsLimited || right <= Right.Monitor)
        {
            return null;
        }

        return Limit is null ? caller.Beyond($"{call.Method} {Path}") : Limit(call, caller);
    }

    private ValueTask ServeAsync(Call call) =>
        (call.ReadOptions() ?? (IsOfCopies ? null : ServedBy.Refuse(call)) ?? Reserve(call)) is { } problem
            ? call.RefuseAsync(problem)
            : Verbs[call.Verb].Answer(call);

    private Problem? Reserve(Call call) =>
        Verbs[call.Verb].StaysOpen || call.Options.Wait > OpenRequests.LongWait
            ? OpenRequests.ReserveStream(call)
            : null;
}
