using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes one HTTP method of one route for the OpenAPI document. The path, the method and the rights come from the
/// route itself.
/// </summary>
/// <param name="Id">The <c>operationId</c>. Generated clients call a method by it, so it never changes.</param>
/// <param name="Summary">One sentence.</param>
internal sealed record EndpointSpec(string Id, string Summary)
{
    public string? Description { get; init; }

    /// <summary>The id of the HEAD that goes with a GET: <c>headRow</c> for <c>getRow</c>.</summary>
    public string HeadId { get; init; } = $"head{string.Concat(Id.SkipWhile(char.IsLower))}";

    /// <summary>
    /// The request's parameters. Generated clients may pass them by position, so a new one goes last.
    /// </summary>
    public Parameter[] Parameters { get; init; } = [];

    public Body? Body { get; init; }

    /// <summary>The responses that are not errors.</summary>
    public required Response[] Responses { get; init; }

    /// <summary>
    /// The errors specific to it. The document adds those that follow from the route, the parameters and the body.
    /// </summary>
    public ProblemCode[] Problems { get; init; } = [];
}
