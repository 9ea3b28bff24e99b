using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Leaderless;

namespace RaftCluster.Node.Http;

/// <summary>Answers one request.</summary>
internal delegate ValueTask Handler(Call call);

/// <summary>One path of the API and its verbs.</summary>
/// <param name="Path">The path, as OpenAPI writes it.</param>
/// <param name="Verbs">Its verbs; a GET comes first.</param>
internal sealed record Route(string Path, params RouteVerb[] Verbs)
{
    /// <summary>The most verbs that a route has.</summary>
    public const int MostVerbs = 6;

    /// <summary>Its verbs, with a HEAD behind a GET that has one.</summary>
    public RouteVerb[] Verbs { get; } = Verbs is [{ HasHead: true } get, .. var rest] ? [get, get with { Verb = "HEAD" }, .. rest] : Verbs;

    /// <summary>Whether it is about rows: such requests are the node's load.</summary>
    public bool IsOfRows { get; init; }

    /// <summary>What a token must be good for to read here, where tokens are asked for.</summary>
    public Right ToRead { get; init; } = Right.Admin;

    /// <summary>What a token must be good for to do anything else here.</summary>
    public Right ToWrite { get; init; } = Right.Admin;

    /// <summary>Whether a request stays within the rows that its token is limited to; null where such tokens are of no use.</summary>
    public Func<Call, Caller, Problem?>? Limit { get; init; }

    /// <summary>The rights of another site's token in a request; null where it has none.</summary>
    public Func<Call, Caller, Caller?>? ForSites { get; init; }

    /// <summary>Whether what is here may be of a table without a leader, of whose copies a request asks more.</summary>
    public bool IsOfCopies { get; init; }

    /// <summary>Whether its responses have no end, as feeds and sockets. Their duration is not measured.</summary>
    public bool IsEndless { get; init; }

    private static int _made;

    /// <summary>Its number among all routes, from 0 on.</summary>
    public int Number { get; } = Interlocked.Increment(ref _made) - 1;

    /// <summary>Answers a request to this path.</summary>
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
        call.Caller = caller = (caller.Right == Right.Site ? ForSites?.Invoke(call, caller) : null) ?? caller;
        return Refusal(call, caller, right) is { } problem ? RefuseAsync(call, problem) : ServeAsync(call);
    }

    private ValueTask RefuseAsync(Call call, Problem problem) =>
        Audited.NameOf(Verbs[call.Verb].Answer) is { } action ? Audited.RefuseAsync(call, action, problem) : call.RefuseAsync(problem);

    /// <summary>Whether a request that is served for long would still be let in: its token may have been revoked.</summary>
    public bool StillAdmits(Call call) =>
        call.Caller is null
        || (call.Api.Authenticator!.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security)) is { } caller
            // An administrator's feed shows the tokens.
            && (call.Caller.Right < Right.Admin || caller.Right == Right.Admin)
            && Refusal(call, call.IsWrite ? caller : caller.AsReader(), call.IsWrite ? ToWrite : ToRead) is null);

    private Problem? Refusal(Call call, Caller caller, Right right) =>
        caller.Require(right)
        ?? (!caller.IsLimited || right <= Right.Monitor ? null : Limit is null ? caller.Beyond($"{call.Method} {Path}") : Limit(call, caller));

    private ValueTask ServeAsync(Call call) =>
        (call.ReadOptions() ?? (IsOfCopies ? null : ServedBy.Refuse(call)) ?? Reserve(call)) is { } problem
            ? call.RefuseAsync(problem)
            : Verbs[call.Verb].Answer(call);

    private Problem? Reserve(Call call) =>
        Verbs[call.Verb].StaysOpen || call.Options.Wait > OpenRequests.LongWait
            ? OpenRequests.ReserveStream(call)
            : null;
}
