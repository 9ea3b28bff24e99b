namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes a response in the OpenAPI document, with the headers that it has besides those of every response.
/// </summary>
internal sealed record Response(int Status, string Description, Body? Body, params Header[] Headers)
{
    /// <summary>Whether HEAD never gets it.</summary>
    public bool IsOfGetOnly { get; init; }

    /// <summary>
    /// Whether HEAD names the body too, though it sends none: clients generated from 0.1.0 have that type.
    /// </summary>
    public bool IsTypedForHead { get; init; }

    private Component? Shared { get; init; }

    /// <summary>
    /// Makes it a shared component of the document, under this name. A copy may have its own description.
    /// </summary>
    public Response SharedAs(string name) => this with { Shared = new("responses", name, ToMap(isHead: false)) };

    public Map ToMap(bool isHead) =>
        Shared?.Reference(Equals(Shared.Content["description"], Description) ? null : Description)
        ?? new()
        {
            ["description"] = Description,
            ["headers"] = Map.Of(
                ResponseHeaders.OfAll.Concat(Headers),
                header => header.Name,
                header => header.ToMap()
            ),
            ["content"] = isHead && !IsTypedForHead ? null : Body?.Content,
        };
}

/// <summary>A header of a response.</summary>
internal sealed record Header(string Name, Schema Schema, string Description)
{
    private Component? Shared { get; init; }

    /// <summary>Creates a header that is a shared component of the document.</summary>
    public static Header Common(string name, Schema schema, string description)
    {
        var header = new Header(name, schema, description);
        return header with { Shared = new("headers", name, header.ToMap()) };
    }

    public Map ToMap() => Shared?.Reference() ?? new() { ["description"] = Description, ["schema"] = Schema };
}
