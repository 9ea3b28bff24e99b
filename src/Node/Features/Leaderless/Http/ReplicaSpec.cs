using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The OpenAPI description of the routes about the replicas of tables and their placement.</summary>
internal static class ReplicaSpec
{
    public static EndpointSpec Get() =>
        new("getTableCopies", "Returns the state of each node's replica of a leaderless table.")
        {
            Parameters = [CommonSpec.TableName, .. RequestHeaders.OfNode],
            Responses = [new(200, "The replicas.", Body.Json(ReplicaResponseJson.Default.CopiesBody))],
            Problems = [TableAbsent, NotCaughtUp],
        };

    public static EndpointSpec Compare() =>
        new(
            "compareTableCopies",
            "Compares the replica of the node that responds with every other, and repairs the differences."
        )
        {
            Parameters =
            [
                CommonSpec.TableName,
                InQuery(
                    "accept-loss",
                    Bool,
                    "After the comparison, marks the reachable replicas as complete, and accepts the loss of writes "
                        + "that they lack. Use it when a majority of the disks was lost."
                ),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(200, "The result of the comparison.", Body.Json(ReplicaResponseJson.Default.ComparedBody)),
            ],
            Problems = [TableAbsent, NotCaughtUp],
        };

    public static EndpointSpec GetPlacement() =>
        new("getTablePlacement", "Returns where the partitions of a sharded table are.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                InQuery("layout", Bool, "Lists the owners of each partition."),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(
                    200,
                    "The assignment of partitions to members.",
                    Body.Json(ReplicaResponseJson.Default.PlacementBody)
                ),
            ],
            Problems = [TableAbsent, NotCaughtUp],
        };

    public static EndpointSpec GetHolders() =>
        new("getRowHolders", "Returns which members hold a key of a sharded table.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                InPath("key", Text, "A key, whether it has a row or not."),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(200, "The members that store the key.", Body.Json(ReplicaResponseJson.Default.HoldersBody)),
            ],
            Problems = [TableAbsent, NotCaughtUp],
        };

    public static EndpointSpec Load() =>
        new("loadRows", "Loads rows from a backup into the sharded tables that were restored without their rows.")
        {
            Description =
                "raftctl backup load sends these requests, after a restore with --rows-later. Each can be retried.",
            Parameters = RequestHeaders.OfLeader,
            Body = Body.Of(Text, "application/octet-stream"),
            Responses =
            [
                new(
                    200,
                    "Each row is stored on a majority of its replicas.",
                    Body.Json(ReplicaResponseJson.Default.LoadedBody)
                ),
            ],
            Problems = [TooFewCopies, NotSupported],
        };

    public static EndpointSpec Pause() =>
        new("pauseMoves", "Pauses or resumes the moves of partitions.")
        {
            Description =
                "Running moves still finish. Resuming also restarts the moves that a cluster recovery has paused.",
            Parameters = RequestHeaders.OfLeader,
            Body = Body.Json(ObjectOf(Required("paused", Bool)).Closed()),
            Responses = [new(200, "The new setting.", Body.Json(ReplicaResponseJson.Default.PausedBody))],
            Problems = [NotSupported, CommitTimeout],
        };
}
