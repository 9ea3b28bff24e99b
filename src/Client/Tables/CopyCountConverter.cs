using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// Converts the replica count of a table definition to and from JSON: a number, "all", or "majority", which is null. A
/// word that only a newer release knows is kept as a reserved number, and written back unchanged. The class is public
/// for programs that use JSON source generation.
/// </summary>
public sealed class CopyCountConverter : JsonConverter<int?>
{
    /// <inheritdoc/>
    public override int? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType != JsonTokenType.String
            ? reader.GetInt32()
            : reader.GetString()!.ToUpperInvariant() switch
            {
                "ALL" => LeaderlessOptions.All,
                "MAJORITY" or "QUORUM" => null,
                _ => WireWords.NumberOfLater(reader.GetString()!),
            };

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, int? value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        if (value == LeaderlessOptions.All)
        {
            writer.WriteStringValue("all");
        }
        else if (WireWords.Later(value.GetValueOrDefault()) is { } word)
        {
            writer.WriteStringValue(word);
        }
        else
        {
            // The value is never null here, because the serializer handles null without the converter.
            writer.WriteNumberValue(value.GetValueOrDefault());
        }
    }
}
