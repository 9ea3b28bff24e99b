using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// Reads and writes a definition's number of copies. Public for programs that generate their JSON code.
/// </summary>
public sealed class CopyCountConverter : JsonConverter<int?>
{
    /// <inheritdoc/>
    public override int? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType != JsonTokenType.String ? reader.GetInt32() : reader.GetString()!.ToUpperInvariant() switch
        {
            "ALL" => LeaderlessOptions.All,
            "MAJORITY" or "QUORUM" => null,
            _ => throw new JsonException("A number of replicas, \"majority\" or \"all\" is expected."),
        };

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, int? value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        if (value == LeaderlessOptions.All)
        {
            writer.WriteStringValue("all");
        }
        else
        {
            writer.WriteNumberValue(value.GetValueOrDefault());
        }
    }
}
