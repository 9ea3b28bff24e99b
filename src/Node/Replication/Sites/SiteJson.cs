using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// The JSON serializer for the stored rows about sites, and for the heads of the pages that sites exchange.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(IdConverter)]
)]
[JsonSerializable(typeof(PageHead))]
[JsonSerializable(typeof(SiteRow))]
[JsonSerializable(typeof(OwnSite))]
[JsonSerializable(typeof(KnownFailovers))]
[JsonSerializable(typeof(TableLineage))]
[JsonSerializable(typeof(ImmutableArray<CopiedTable>), TypeInfoPropertyName = "CopiedTables")]
[JsonSerializable(typeof(ImmutableArray<OriginReturn>), TypeInfoPropertyName = "OriginReturns")]
internal sealed partial class SiteJson : JsonSerializerContext
{
    /// <summary>Ids are 16 hexadecimal digits.</summary>
    internal sealed class IdConverter : JsonConverter<ulong>
    {
        public override ulong Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            SiteIds.Read(reader.GetString()) ?? throw new JsonException("an id is 16 hexadecimal digits");

        public override void Write(Utf8JsonWriter writer, ulong value, JsonSerializerOptions options) =>
            writer.WriteStringValue(SiteIds.Text(value));
    }
}
