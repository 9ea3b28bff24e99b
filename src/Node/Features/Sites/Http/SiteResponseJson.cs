using System.Text.Json.Serialization;

namespace RaftCluster.Node.Features.Sites;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(SitesBody))]
internal sealed partial class SiteResponseJson : JsonSerializerContext;
