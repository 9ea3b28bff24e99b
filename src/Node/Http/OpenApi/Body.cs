using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>Describes the body of a request or a response in the OpenAPI document.</summary>
/// <param name="Content">Its schemas, by media type.</param>
internal sealed record Body(Map Content)
{
    public bool IsOptional { get; init; }

    public string? Description { get; init; }

    public static Body Json(Schema schema) => Of(schema, "application/json");

    /// <summary>A JSON body whose schema is derived from a .NET type.</summary>
    public static Body Json(JsonTypeInfo response) => Json(TypeSchema.Of(response));

    /// <summary>A body that has the same schema in each of the media types.</summary>
    public static Body Of(Schema schema, params string[] mediaTypes) =>
        new(Map.Of(mediaTypes, type => type, _ => new Map { ["schema"] = schema }));

    /// <summary>A body that may also come in the media types of the other one.</summary>
    public Body Or(Body other) => this with { Content = new(Content.Concat(other.Content)) };

    /// <summary>A body that may also come as NDJSON, with this schema for each line.</summary>
    public Body OrLinesOf(Schema line) => Or(Of(line, "application/x-ndjson"));

    /// <summary>The body as a JSON object of the OpenAPI document.</summary>
    public Map ToMap() =>
        new()
        {
            ["description"] = Description,
            ["required"] = !IsOptional,
            ["content"] = Content,
        };
}
