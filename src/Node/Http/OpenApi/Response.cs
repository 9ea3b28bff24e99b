namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes a response in the OpenAPI document, with the headers that it has besides those of every response.
/// </summary>
internal sealed record Response(int Status, string Description, Body? Body, params Header[] Headers)
{
    /// <summary>Whether only GET has this response, so that the HEAD operation of the same route omits it.</summary>
    public bool IsOfGetOnly { get; init; }

    /// <summary>
    /// Whether the HEAD operation lists the body's type too, although it sends no body. Generated clients have
    /// that type in their signatures, and keep it this way.
    /// </summary>
    public bool IsTypedForHead { get; init; }

    /// <summary>Its definition under <c>components</c>; null if it is written out where it is used.</summary>
    private Component? Shared { get; init; }

    /// <summary>
    /// Makes it a shared component of the document, under this name. A copy may have its own description.
    /// </summary>
    public Response SharedAs(string name) => this with { Shared = new("responses", name, ToMap(isHead: false)) };

    /// <summary>
    /// The response as a JSON object of the document. A shared one is a <c>$ref</c>, which has a description only if
    /// that differs from the shared one.
    /// </summary>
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
