using System.Text.Json.Nodes;
using Google.Protobuf.Reflection;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>The values that a field takes, from its JSON schema or its protobuf descriptor.</summary>
internal sealed class Shape
{
    /// <summary>In a path of fields, any item of an array or entry of a map.</summary>
    public const string Each = "*";

    /// <summary>JSON schema's name of the type; null for any value.</summary>
    public string? Type { get; private set; }

    /// <summary>The format and the pattern of a string.</summary>
    public string Format { get; private set; } = "";

    public OrderedDictionary<string, Shape> Members { get; } = [];

    public List<string> Required { get; } = [];

    /// <summary>The values that the schema names.</summary>
    public List<JsonNode> Words { get; } = [];

    /// <summary>The stated minimum and maximum of the value, its length or its items.</summary>
    public List<long> Bounds { get; } = [];

    public Shape this[string member] => Members.GetValueOrDefault(member) ?? Members.GetValueOrDefault(Each) ?? new();

    /// <summary>The paths of all fields in it.</summary>
    public IEnumerable<string[]> Paths() =>
        Members.SelectMany(member => member.Value.Paths().Prepend([]).Select(path => (string[])[member.Key, .. path]));

    /// <summary>Follows a reference within the document.</summary>
    public static JsonNode Resolve(JsonNode node) =>
        node["$ref"]?.ToString().Split('/')[1..].Aggregate(node.Root, (outer, name) => outer[name]!) ?? node;

    public static Shape Of(JsonNode? schema) => new Shape().Add(schema);

    /// <param name="message">The descriptor.</param>
    /// <param name="depth">Ends the recursion of transactions.</param>
    public static Shape Of(MessageDescriptor message, int depth = 4)
    {
        var shape = new Shape { Type = "object" };
        foreach (var field in depth < 0 ? [] : message.Fields.InDeclarationOrder())
        {
            var one = field.FieldType switch
            {
                FieldType.Message => Of(field.MessageType, depth - 1),
                FieldType.String or FieldType.Bytes => new Shape { Type = "string" },
                FieldType.Bool => new Shape { Type = "boolean" },
                _ => new Shape { Type = "integer" },
            };
            if (field.FieldType == FieldType.Enum)
            {
                one.Words.AddRange(field.EnumType.Values.Select(value => (JsonNode)value.Number));
            }

            shape.Members[field.Name] = field.IsRepeated
                ? new Shape { Type = "array", Members = { [Each] = one } }
                : one;
        }

        return shape;
    }

    /// <summary>Alternatives are joined into one shape, which has the fields of them all.</summary>
    private Shape Add(JsonNode? schema)
    {
        foreach (var (keyword, value) in schema is JsonObject ? Resolve(schema).AsObject() : [])
        {
            switch (keyword)
            {
                case "type":
                    Type ??= $"{(value is JsonArray types ? types[0] : value)}";
                    break;
                case "format" or "pattern" or "contentEncoding":
                    Format += $"{value}";
                    break;
                case "enum" or "examples":
                    Words.AddRange(value!.AsArray().OfType<JsonNode>());
                    break;
                case "const":
                    Words.Add(value!);
                    break;
                case "required":
                    Required.AddRange(value!.AsArray().GetValues<string>());
                    break;
                case "minimum" or "maximum" or "maxLength" or "maxItems" or "maxProperties":
                    Bounds.Add((long)value!);
                    break;
                case "items" or "additionalProperties" when value is JsonObject:
                    Members[Each] = Of(value);
                    break;
                case "properties":
                    value!.AsObject().ToList().ForEach(member => Members[member.Key] = Of(member.Value));
                    break;
                case "oneOf" or "anyOf" or "allOf":
                    value!.AsArray().ToList().ForEach(part => Add(part));
                    break;
            }
        }

        return this;
    }
}
