using System.Text.Json.Serialization;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Indexes;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;

namespace RaftCluster.Node.Http;

/// <summary>
/// The JSON serializer context for responses that are records. The OpenAPI document derives their schemas from the same
/// records.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ProblemDetailsBody))]
[JsonSerializable(typeof(ProblemTypeBody))]
[JsonSerializable(typeof(TableDefinedBody))]
[JsonSerializable(typeof(IndexBody))]
[JsonSerializable(typeof(IndexListBody))]
[JsonSerializable(typeof(TableEnsuredBody))]
[JsonSerializable(typeof(IndexVerifiedBody))]
[JsonSerializable(typeof(ClusterBody))]
[JsonSerializable(typeof(ClusterNodesBody))]
[JsonSerializable(typeof(RedundancyBody))]
[JsonSerializable(typeof(LeadershipBody))]
[JsonSerializable(typeof(DrainedBody))]
[JsonSerializable(typeof(NodeBody))]
[JsonSerializable(typeof(CompactedBody))]
[JsonSerializable(typeof(LeaseStateBody))]
[JsonSerializable(typeof(LeaseListBody))]
[JsonSerializable(typeof(LockHeldBody))]
[JsonSerializable(typeof(LockStateBody))]
[JsonSerializable(typeof(LockListBody))]
[JsonSerializable(typeof(CallerListBody))]
[JsonSerializable(typeof(TopBody))]
[JsonSerializable(typeof(IdentityBody))]
internal sealed partial class ResponseJson : JsonSerializerContext;
