using System.Collections.Immutable;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The JSON serializer for the stored rows about sites, and for the heads of the pages that sites exchange.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(SiteIds.Converter), typeof(UrlText.Converter)]
)]
[JsonSerializable(typeof(PageHead))]
[JsonSerializable(typeof(SiteRow))]
[JsonSerializable(typeof(KnownFailovers))]
[JsonSerializable(typeof(TableLineage))]
[JsonSerializable(typeof(ImmutableArray<CopiedTable>), TypeInfoPropertyName = "CopiedTables")]
[JsonSerializable(typeof(ImmutableArray<OriginReturn>), TypeInfoPropertyName = "OriginReturns")]
internal sealed partial class SiteJson : JsonSerializerContext;
