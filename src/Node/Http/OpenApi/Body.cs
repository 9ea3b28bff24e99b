using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>Describes the body of a request or a response in the OpenAPI document.</summary>
/// <param name="Content">Its schemas, by media type.</param>
internal sealed record Body(Map Content)
{
    /// <summary>Whether a request may come without it.</summary>
    public bool IsOptional { get; init; }

    public string? Description { get; init; }

    public static Body Json(Schema schema) => Of(schema, "application/json");

    public static Body Json(JsonTypeInfo response) => Json(TypeSchema.Of(response));

    public static Body Of(Schema schema, params string[] mediaTypes) =>
        new(Map.Of(mediaTypes, type => type, _ => new Map { ["schema"] = schema }));

    public Body Or(Body other) => this with { Content = new(Content.Concat(other.Content)) };

    public Body OrLinesOf(Schema line) => Or(Of(line, "application/x-ndjson"));

    public Map ToMap() =>
        new()
        {
            ["description"] = Description,
            ["required"] = !IsOptional,
            ["content"] = Content,
        };
}
