using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>The JSON output of the offline commands: one object on one line.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ArchiveOutput))]
[JsonSerializable(typeof(RestoreOutput))]
[JsonSerializable(typeof(RecoverOutput))]
[JsonSerializable(typeof(RecoveryNote))]
[JsonSerializable(typeof(Dictionary<string, long>))]
internal sealed partial class OfflineJson : JsonSerializerContext
{
    /// <summary>Serializes a record, without needless escapes in its strings.</summary>
    public static string Format<T>(T value, JsonTypeInfo<T> type) =>
        Encoding.UTF8.GetString(JsonText.Write(json => JsonSerializer.Serialize(json, value, type)));
}
