using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Node.Platform.Configuration;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Derives the OpenAPI schema of the JSON that the serializer writes for a type. .NET's <c>JsonSchemaExporter</c>
/// describes what the serializer reads instead, and so would call a member required and nullable that responses omit
/// when it is null.
/// </summary>
internal static class TypeSchema
{
    // The schemas by type. A record's schema is built only once, because the OpenAPI document rejects two schemas of
    // one name.
    private static readonly ConcurrentDictionary<Type, Schema> _known = new()
    {
        [typeof(bool)] = Bool,
        [typeof(int)] = Int,
        [typeof(long)] = Long,
        // Generated clients read an integer as a signed 64-bit value, which a ulong may exceed.
        [typeof(ulong)] = Number,
        [typeof(double)] = Number,
        [typeof(decimal)] = Number,
        [typeof(string)] = Text,
        [typeof(byte[])] = Base64,
        [typeof(DateTime)] = Timestamp,
        [typeof(DateTimeOffset)] = Timestamp,
        [typeof(LastUploadHash)] = Hex(32).OrNull(),
    };

    public static Schema Of(JsonTypeInfo type) =>
        _known.GetOrAdd(
            Nullable.GetUnderlyingType(type.Type) ?? type.Type,
            _ =>
                type.Kind switch
                {
                    JsonTypeInfoKind.Object => OfRecord(type),
                    JsonTypeInfoKind.Enumerable => ArrayOf(Of(type.Options.GetTypeInfo(type.ElementType!))),
                    JsonTypeInfoKind.Dictionary => MapOf(Of(type.Options.GetTypeInfo(type.ElementType!))),
                    _ => throw new InvalidOperationException($"{nameof(TypeSchema)} has no schema for {type.Type}"),
                }
        );

    /// <summary>
    /// The schema of a record with members whose type does not tell their schema, such as raw JSON. Each of
    /// <paramref name="fields"/> describes the member of its name.
    /// </summary>
    public static Schema Of(JsonTypeInfo type, Field[] fields) =>
        ObjectOf([
            .. type.Properties.Select(member =>
                Array.Find(fields, given => given.Name == member.Name) ?? FieldOf(member)
            ),
        ]);

    /// <summary>The schema of one member, for a request that accepts it too.</summary>
    public static Schema OfMember(JsonTypeInfo type, string name) =>
        FieldOf(type.Properties.Single(member => member.Name == name)).Schema;

    private static Schema OfRecord(JsonTypeInfo type)
    {
        var described = Find<DescribedAttribute>(type.Type);
        var schema = ObjectOf([.. type.Properties.Where(member => member.Get is not null).Select(FieldOf)])
            .Described(described?.Text);
        return described?.Name is { } name ? Named(name, schema) : schema;
    }

    // A member's [Described] attribute, on its constructor parameter or its property, refines its type's schema.
    private static Field FieldOf(JsonPropertyInfo member)
    {
        var described =
            Find<DescribedAttribute>(member.AssociatedParameter?.AttributeProvider)
            ?? Find<DescribedAttribute>(member.AttributeProvider);
        var plain = Of(member.Options.GetTypeInfo(described?.SchemaOf ?? member.PropertyType));
        var schema = described switch
        {
            // The allowed strings: the names of an enum (Words), or a list (Values).
            { Words: { } words } => WordsOf(words),
            { Values: { } values } => Words(values),
            { IsUrl: true } => Url,
            { IsRelativeUrl: true } => RelativeUrl,
            { IsDuration: true } => Period,
            { IsTimestamp: true } => Timestamp,
            { HexDigits: > 0 } => Hex(described.HexDigits),
            // A negative minimum means no bound.
            { Minimum: >= 0 } => plain.AtLeast(described.Minimum),
            _ => plain,
        };
        // A member that the serializer may omit is optional. Any other is required, and may be null if its type is
        // nullable.
        var omission =
            Find<JsonIgnoreAttribute>(member.AttributeProvider)?.Condition ?? member.Options.DefaultIgnoreCondition;
        var mayBeOmitted =
            omission == JsonIgnoreCondition.WhenWritingDefault
            || (omission == JsonIgnoreCondition.WhenWritingNull && member.IsGetNullable);
        return mayBeOmitted
            ? Optional(member.Name, schema, described?.Text)
            : Required(member.Name, member.IsGetNullable ? schema.OrNull() : schema, described?.Text);
    }

    private static T? Find<T>(ICustomAttributeProvider? provider)
        where T : Attribute => (T?)provider?.GetCustomAttributes(typeof(T), inherit: false).SingleOrDefault();
}
