using System.Text.Json.Serialization;

namespace RaftCluster.Node.Features.Leaderless;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(CopiesBody))]
[JsonSerializable(typeof(ComparedBody))]
[JsonSerializable(typeof(PlacementBody))]
[JsonSerializable(typeof(HoldersBody))]
[JsonSerializable(typeof(PausedBody))]
[JsonSerializable(typeof(LoadedBody))]
internal sealed partial class ReplicaResponseJson : JsonSerializerContext;
