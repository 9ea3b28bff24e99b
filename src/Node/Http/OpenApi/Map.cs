namespace RaftCluster.Node.Http.OpenApi;

/// <summary>A JSON object of the OpenAPI document. A member that is null is omitted.</summary>
internal sealed class Map : OrderedDictionary<string, object?>
{
    public Map() { }

    public Map(IEnumerable<KeyValuePair<string, object?>> members)
        : base(members) { }

    /// <summary>Creates a member for each item, and throws if a name occurs twice.</summary>
    public static Map Of<T>(IEnumerable<T> items, Func<T, string> name, Func<T, object?> value) =>
        new(items.Select(item => KeyValuePair.Create(name(item), value(item))));
}

/// <summary>The target of a <c>$ref</c>: a part of the document that appears once, under <c>components</c>.</summary>
internal sealed record Component(string Section, string Name, Map Content)
{
    public Map Reference(string? description = null) => new() { ["$ref"] = this, ["description"] = description };
}
