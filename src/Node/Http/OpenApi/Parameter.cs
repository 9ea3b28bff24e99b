using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>Describes a path segment, a query parameter or a header of a request in the OpenAPI document.</summary>
internal sealed record Parameter(string Location, string Name, Schema Schema, string Description)
{
    public bool IsRequired { get; init; }

    public bool MayBeEmpty { get; init; }

    public bool IsInPath => Location == "path";

    /// <summary>The errors that any endpoint with this parameter can return.</summary>
    public ProblemCode[] Problems { get; init; } = [];

    /// <summary>Its definition under <c>components</c>, to which endpoints refer; null if each repeats it.</summary>
    private Component? Shared { get; init; }

    public static Parameter InPath(string name, Schema schema, string description) =>
        new("path", name, schema, description) { IsRequired = true };

    public static Parameter InQuery(string name, Schema schema, string description) =>
        new("query", name, schema, description);

    public static Parameter InHeader(string name, Schema schema, string description) =>
        new("header", name, schema, description);

    public Parameter Causing(params ProblemCode[] problems) => this with { Problems = problems };

    /// <summary>Makes it a shared component of the document, under this name.</summary>
    public Parameter SharedAs(string name) => this with { Shared = new("parameters", name, ToMap()) };

    /// <summary>Its JSON object in the document, which omits the members that are null.</summary>
    public Map ToMap() =>
        Shared?.Reference()
        ?? new()
        {
            ["name"] = Name,
            ["in"] = Location,
            ["required"] = IsRequired ? true : null,
            ["allowEmptyValue"] = MayBeEmpty ? true : null,
            ["description"] = Description,
            ["schema"] = Schema,
        };
}
