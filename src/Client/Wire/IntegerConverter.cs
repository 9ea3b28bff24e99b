using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>Reads <c>2000.0</c> and <c>2e3</c> too, because a node returns some JSON as its author wrote it.</summary>
internal sealed class IntegerConverter : JsonConverter<long>
{
    public override long Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TryGetInt64(out var whole))
        {
            return whole;
        }

        var number = reader.GetDecimal();
        return decimal.IsInteger(number) && number is >= long.MinValue and <= long.MaxValue
            ? (long)number
            : throw new JsonException("A whole number is expected.");
    }

    public override void Write(Utf8JsonWriter writer, long value, JsonSerializerOptions options) =>
        writer.WriteNumberValue(value);
}
