using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>Writes the OpenAPI document as JSON, with the components that it refers to.</summary>
internal static class DocumentWriter
{
    /// <summary>Returns the document as indented JSON.</summary>
    /// <param name="document">The document without its components. A <c>Map</c> is a JSON object.</param>
    /// <param name="components">
    /// The member <c>components</c>. Each <c>Component</c> (the target of a <c>$ref</c>) that the document uses is
    /// added to it.
    /// </param>
    public static byte[] Write(Map document, Map components)
    {
        Collect(document, components);
        var output = new ArrayBufferWriter<byte>();
        using (
            var json = new Utf8JsonWriter(
                output,
                new()
                {
                    Indented = true,
                    NewLine = "\n",
                    Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
                }
            )
        )
        {
            Write(json, new Map(document) { ["components"] = components });
        }

        return [.. output.WrittenSpan, (byte)'\n'];
    }

    // Adds every component that the value refers to, directly or indirectly.
    private static void Collect(object? value, Map components)
    {
        switch (value)
        {
            case Component component:
                components.TryAdd(component.Section, new Map());
                var section = (Map)components[component.Section]!;
                if (section.TryAdd(component.Name, component.Content))
                {
                    Collect(component.Content, components);
                }
                else if (section[component.Name] != component.Content)
                {
                    throw new InvalidOperationException($"two {component.Section} are named {component.Name}");
                }

                break;
            case Schema schema:
                Collect(schema.Keywords, components);
                break;
            case Map map:
                Collect(map.Values, components);
                break;
            case IEnumerable<object?> items:
                foreach (var item in items)
                {
                    Collect(item, components);
                }

                break;
        }
    }

    private static void Write(Utf8JsonWriter json, object value)
    {
        switch (value)
        {
            case string text:
                json.WriteStringValue(text);
                break;
            case int number:
                json.WriteNumberValue(number);
                break;
            case bool truth:
                json.WriteBooleanValue(truth);
                break;
            case Component component:
                json.WriteStringValue($"#/components/{component.Section}/{component.Name}");
                break;
            case Schema schema:
                Write(json, schema.Keywords);
                break;
            case Map map:
                json.WriteStartObject();
                foreach (var (name, member) in map)
                {
                    if (member is not null)
                    {
                        json.WritePropertyName(name);
                        Write(json, member);
                    }
                }

                json.WriteEndObject();
                break;
            case IEnumerable<object> items:
                json.WriteStartArray();
                foreach (var item in items)
                {
                    Write(json, item);
                }

                json.WriteEndArray();
                break;
            default:
                throw new InvalidOperationException($"{value} can't be written as JSON");
        }
    }
}
