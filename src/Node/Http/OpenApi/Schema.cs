using System.Text.Json;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>A member of a JSON object.</summary>
internal sealed record Field(string Name, Schema Schema, bool IsRequired);

/// <summary>
/// A JSON Schema for the OpenAPI document. It is immutable: each method returns a new one, so schemas can be shared.
/// </summary>
internal sealed class Schema
{
    private Schema(Map keywords) => Keywords = keywords;

    public static Schema Any { get; } = new([]);

    /// <summary>
    /// An object with any members. That is explicit, or a generated TypeScript client would allow none.
    /// </summary>
    public static Schema AnyObject { get; } = MapOf(Any);

    public static Schema Bool { get; } = Any.With("type", "boolean");

    public static Schema Number { get; } = Any.With("type", "number");

    public static Schema Int { get; } = Any.With("type", "integer");

    public static Schema Long { get; } = Int.With("format", "int64");

    /// <summary>An integer that is not negative.</summary>
    public static Schema Amount { get; } = Long.AtLeast(0);

    public static Schema Text { get; } = Any.With("type", "string");

    public static Schema Timestamp { get; } = Text.With("format", "date-time");

    public static Schema Url { get; } = Text.With("format", "uri");

    public static Schema RelativeUrl { get; } = Text.With("format", "uri-reference");

    public static Schema Binary { get; } = Text.With("format", "binary");

    /// <summary>Base64 that generated clients decode.</summary>
    public static Schema Base64 { get; } = Text.With("format", "byte");

    /// <summary>Base64 that generated clients leave as text.</summary>
    public static Schema Base64Text { get; } = Text.With("contentEncoding", "base64");

    /// <summary>A length of time, as <c>500ms</c>.</summary>
    public static Schema Period { get; } = Text.Matching(@"^[0-9]+(\.[0-9]+)?(ms|s|m|h|d)$");

    /// <summary>The name of a node, a token or a site.</summary>
    public static Schema Identifier { get; } = Text.Matching("^[A-Za-z0-9_.-]{1,64}$");

    /// <summary>The schema's JSON members, such as <c>type</c> and <c>format</c>.</summary>
    public Map Keywords { get; }

    public static Schema Hex(int digits) => Text.Matching($"^[0-9a-f]{{{digits}}}$");

    public static Schema Exactly(object value) => Any.With("const", value);

    /// <summary>A string that is one of the given words.</summary>
    public static Schema Words(params IEnumerable<string> words) => Text.With("enum", words);

    /// <summary>All values of an enum, as <paramref name="word"/> writes them; in kebab case without it.</summary>
    public static Schema WordsOf<T>(Func<T, string>? word = null)
        where T : struct, Enum => word is null ? WordsOf(typeof(T)) : Words(Enum.GetValues<T>().Select(word));

    public static Schema WordsOf(Type words) =>
        Words(Enum.GetNames(words).Select(JsonNamingPolicy.KebabCaseLower.ConvertName));

    public static Schema ArrayOf(Schema item) => Any.With("type", "array").With("items", item);

    public static Schema MapOf(Schema value) => Any.With("type", "object").With("additionalProperties", value);

    public static Schema OneOf(params Schema[] choices) => Any.With("oneOf", choices);

    /// <summary>
    /// One of several named objects that have no discriminator. A generated client can't choose among those, so the
    /// schema also lists the members of all, from which it makes a single type.
    /// </summary>
    public static Schema OneOfObjects(params Schema[] choices)
    {
        var members = choices
            .SelectMany(choice => (Map)((Component)choice.Keywords["$ref"]!).Content["properties"]!)
            .DistinctBy(member => member.Key);
        return AllOf(OneOf(choices)).With("type", "object").With("properties", new Map(members));
    }

    public static Schema AnyOf(params Schema[] choices) => Any.With("anyOf", choices);

    public static Schema AllOf(params Schema[] parts) => Any.With("allOf", parts);

    public static Schema ObjectOf(params Field[] fields) =>
        Any.With("type", "object")
            .With("properties", Map.Of(fields, field => field.Name, field => field.Schema))
            .With(
                "required",
                fields.Any(field => field.IsRequired)
                    ? fields.Where(field => field.IsRequired).Select(field => field.Name)
                    : null
            );

    public static Field Required(string name, Schema schema, string? description = null) =>
        new(name, schema.Described(description), IsRequired: true);

    /// <summary>
    /// The default of a member goes into its description. Generated clients would send the keyword's value, also where
    /// the member is not allowed, or where omitting it keeps a stored setting. A switch that is off is harmless.
    /// </summary>
    public static Field Optional(string name, Schema schema, string? description = null)
    {
        var keywords = new Map(schema.Keywords);
        if (keywords.TryGetValue("default", out var value) && value is not false)
        {
            _ = keywords.Remove("default");
            var text = value is true ? "true" : value;
            description ??= keywords.TryGetValue("description", out var own) ? $"{own}" : null;
            description = FormattableString.Invariant($"{description} Default: {text}.").TrimStart();
        }

        return new(name, new Schema(keywords).Described(description), IsRequired: false);
    }

    /// <summary>
    /// A schema that is a shared component of the document. Generated clients use this name for a type, so it never
    /// changes.
    /// </summary>
    public static Schema Named(string name, Schema schema) =>
        Any.With("$ref", new Component("schemas", name, schema.Keywords));

    public Schema Described(string? description) => With("description", description);

    public Schema Default(object value) => With("default", value);

    public Schema Examples(params object[] values) => With("examples", values);

    public Schema Matching(string pattern) => With("pattern", pattern);

    /// <summary>Bounds a number, or the length of a text, an array or an object.</summary>
    public Schema AtLeast(int min) => With(Bound("min"), min);

    /// <inheritdoc cref="AtLeast"/>
    public Schema AtMost(int max) => With(Bound("max"), max);

    /// <inheritdoc cref="AtLeast"/>
    public Schema Between(int min, int max) => AtLeast(min).AtMost(max);

    /// <summary>Allows no other members than its own.</summary>
    public Schema Closed() => With("additionalProperties", false);

    /// <summary>
    /// Also allows null. A schema with one plain type gets a list of types. Any other needs <c>oneOf</c>: an
    /// <c>enum</c>, for example, would still reject null.
    /// </summary>
    public Schema OrNull() =>
        Keywords.GetValueOrDefault("type") is string type && !Keywords.ContainsKey("enum")
            ? With("type", new[] { type, "null" })
            : OneOf(this, Any.With("type", "null"));

    /// <summary>The keyword for the bound "min" or "max" of this schema's type, such as <c>minLength</c>.</summary>
    private string Bound(string side) =>
        Keywords["type"] switch
        {
            "integer" or "number" => side == "min" ? "minimum" : "maximum",
            "string" => $"{side}Length",
            "array" => $"{side}Items",
            "object" => $"{side}Properties",
            _ => throw new InvalidOperationException(
                "a minimum or maximum requires a number, string, array or object schema: set it before OrNull"
            ),
        };

    /// <summary>Returns a copy with a keyword. A null value adds nothing.</summary>
    private Schema With(string keyword, object? value) =>
        value is null ? this : new(new Map(Keywords) { [keyword] = value });
}
