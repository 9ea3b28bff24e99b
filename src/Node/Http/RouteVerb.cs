using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;

namespace RaftCluster.Node.Http;

/// <summary>One HTTP method of a route, with its handler and its description.</summary>
/// <param name="Describe">
/// Builds its description. It is called on demand, so it costs nothing at startup.
/// </param>
/// <param name="HasHead">Whether the same handler serves HEAD.</param>
internal sealed record RouteVerb(string Verb, Handler Handler, Func<EndpointSpec> Describe, bool HasHead = false)
{
    // Caches TakesBody as a boxed bool, which threads can share without a lock. Null until the first use.
    private object? _takesBody;

    // Null until the first conditional request.
    private string[]? _parameters;

    public bool IsHead => Verb == "HEAD";

    /// <summary>Whether its handler reads a body, according to its OpenAPI description.</summary>
    public bool TakesBody => (bool)(_takesBody ??= Describe().Body is not null);

    /// <summary>Whether its handler checks a conditional header, according to its OpenAPI description.</summary>
    public bool Checks(string header) =>
        (_parameters ??= [.. Describe().Parameters.Select(static parameter => parameter.Name)]).Contains(header);

    /// <summary>
    /// Tells from this node's rows whether a request renews a lease or a lock; null if the verb renews nothing.
    /// <see cref="UnreadBody"/> rejects no renewal, because the holder would lose what it holds.
    /// </summary>
    public Func<Call, bool>? IsRenewal { get; init; }

    /// <summary>Whether its requests may stay open for long: streams, long polls and waiters.</summary>
    public bool StaysOpen { get; init; }

    /// <summary>
    /// Marks a verb whose requests may stay open. Each such verb needs a case in the overload test <c>chaos flood</c>.
    /// </summary>
    public static RouteVerb Open(RouteVerb verb) => verb with { StaysOpen = true };

    /// <summary>
    /// Which of its caller's limits can reject a request. The limits on the number of requests always can. A read also
    /// counts against the bytes read, a write against the bytes written, and a plain request against neither.
    /// </summary>
    public RequestKind Kind { get; init; } =
        Verb switch
        {
            "GET" => RequestKind.Read,
            "DELETE" => RequestKind.Plain,
            _ => RequestKind.Write,
        };

    /// <summary>
    /// Marks a verb that renews or releases what the caller holds, such as a lock. It is exempt from the caller's
    /// ordinary rate limits, so that a busy caller does not lose it.
    /// </summary>
    public static RouteVerb Exempt(RouteVerb verb) => verb with { Kind = RequestKind.Exempt };

    public static RouteVerb Get(Handler handler, Func<EndpointSpec> describe) =>
        new("GET", handler, describe, HasHead: true);

    public static RouteVerb GetWithoutHead(Handler handler, Func<EndpointSpec> describe) =>
        new("GET", handler, describe);

    public static RouteVerb Put(Handler handler, Func<EndpointSpec> describe) => new("PUT", handler, describe);

    public static RouteVerb Post(Handler handler, Func<EndpointSpec> describe) => new("POST", handler, describe);

    public static RouteVerb Patch(Handler handler, Func<EndpointSpec> describe) => new("PATCH", handler, describe);

    public static RouteVerb Delete(Handler handler, Func<EndpointSpec> describe) => new("DELETE", handler, describe);
}
