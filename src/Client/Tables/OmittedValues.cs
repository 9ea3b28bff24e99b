using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The nulls and defaults that a typed write has left out, and that a column's default may replace.</summary>
/// <param name="Table">The row's table.</param>
/// <param name="Type">The row's type.</param>
/// <param name="Find">Returns the values by column. It serializes the row again, so it runs only on demand.</param>
internal sealed record OmittedValues(string Table, Type Type, Func<List<KeyValuePair<string, JsonNode?>>> Find)
{
    /// <summary>For a row that the serializer wrote. Null if its settings omit nothing.</summary>
    internal static OmittedValues? Of<T>(string table, T value, JsonTypeInfo<T> type, byte[] json) =>
        type.Options.DefaultIgnoreCondition is not JsonIgnoreCondition.Never
        || type.PolymorphismOptions is not null
        || type.Properties.Any(static property => property is { Get: not null, ShouldSerialize: not null })
            ? In(table, value, type, json)
            : null;

    /// <summary>For a row that was sent as <paramref name="json"/>.</summary>
    internal static OmittedValues In<T>(string table, T value, JsonTypeInfo<T> type, byte[] json) =>
        new(
            table,
            typeof(T),
            () =>
            {
                var sent = JsonNode.Parse(json)!.AsObject();
                return [.. TypedJson.Columns(value, type, before: []).Where(column => !sent.ContainsKey(column.Key))];
            }
        );
}
