using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the endpoint for compaction, for the OpenAPI document.</summary>
internal static class HistorySpec
{
    public static EndpointSpec Compact() =>
        new("compact", "Drops history below a revision, on every node.")
        {
            Description = "Current rows are never removed.",
            Parameters = RequestHeaders.OfWrites,
            // The object has 1 to 3 of these members, and no others.
            Body = Body.Json(
                ObjectOf(
                        Optional("revision", Long.AtLeast(1), "The oldest revision that stays readable."),
                        Optional(
                            "olderThan",
                            Text,
                            "An alternative to revision: keeps the revisions that were current within this "
                                + "duration, by the leader's clock. Examples: 500ms, 5s, 2m, 1h."
                        ),
                        Optional(
                            "raise",
                            Bool.Default(false),
                            "With a future revision: the cluster jumps to it without changing any row, "
                                + "and skips those in between. "
                                + "Clients that kept a revision of another store, and continue from there, "
                                + "are then notified that it was "
                                + "compacted."
                        ),
                        Optional(
                            "force",
                            Bool.Default(false),
                            "Also drops history that subscriptions still need. Those subscriptions are then lost."
                        )
                    )
                    .Closed()
                    .Between(1, 3)
            ),
            Responses =
            [
                new(
                    200,
                    "Older revisions can no longer be read, and are removed in the background.",
                    Body.Json(ResponseJson.Default.CompactedBody),
                    ResponseHeaders.Replayed
                ),
                CommonSpec.Accepted,
            ],
            Problems = [Conflict],
        };
}
