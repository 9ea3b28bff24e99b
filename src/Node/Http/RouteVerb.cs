using RaftCluster.Node.Http.OpenApi;

namespace RaftCluster.Node.Http;

/// <summary>One HTTP method of a route, with its handler and its description.</summary>
/// <param name="Verb">The HTTP method.</param>
/// <param name="Answer">Its handler.</param>
/// <param name="Describe">
/// Builds its description. Only the OpenAPI document calls it, so it costs nothing at startup.
/// </param>
/// <param name="HasHead">Whether the same handler serves HEAD.</param>
internal sealed record RouteVerb(string Verb, Handler Answer, Func<EndpointSpec> Describe, bool HasHead = false)
{
    public bool IsHead => Verb == "HEAD";

    /// <summary>Whether its requests may stay open for long: streams, long polls and waiters.</summary>
    public bool StaysOpen { get; init; }

    /// <summary>Marks a verb whose requests may stay open. It needs a case in <c>chaos flood</c>.</summary>
    public static RouteVerb Open(RouteVerb verb) => verb with { StaysOpen = true };

    public static RouteVerb Get(Handler answer, Func<EndpointSpec> describe) => new("GET", answer, describe, HasHead: true);

    public static RouteVerb GetWithoutHead(Handler answer, Func<EndpointSpec> describe) => new("GET", answer, describe);

    public static RouteVerb Put(Handler answer, Func<EndpointSpec> describe) => new("PUT", answer, describe);

    public static RouteVerb Post(Handler answer, Func<EndpointSpec> describe) => new("POST", answer, describe);

    public static RouteVerb Patch(Handler answer, Func<EndpointSpec> describe) => new("PATCH", answer, describe);

    public static RouteVerb Delete(Handler answer, Func<EndpointSpec> describe) => new("DELETE", answer, describe);
}
