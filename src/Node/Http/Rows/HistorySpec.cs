using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the endpoints for compaction and backups, for the OpenAPI document.</summary>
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
                            "Instead of a revision: how long a revision stays readable after "
                                + "the next one, by the leader's clock, as 500ms, 5s, 2m or 1h."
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
                            "Also drops history that subscriptions hold. Those subscriptions are then lost."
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

    public static EndpointSpec BackUp() =>
        new("snapshot", "A backup of this node's rows as one stream.")
        {
            Description =
                "It has every write that was acknowledged before the request, unless Raft-Consistency is weaker. It "
                + "is never forwarded to another node: call a follower to spare the leader. "
                + "docs/internals/formats/backup.md has the format. "
                + "If its end or the trailing digest is missing, it is incomplete.",
            Parameters =
            [
                InQuery(
                    "since",
                    Amount,
                    "An increment: the changes since this revision, to apply on top of a backup that "
                        + "reaches it. It must be one that can still be read (oldestRevision), or 0."
                ),
                RequestHeaders.Consistency,
                RequestHeaders.Session,
                RequestHeaders.MaxStaleness,
                RequestHeaders.Wait,
            ],
            Responses =
            [
                new(
                    200,
                    "The backup. It is followed by the trailer Content-Digest (RFC 9530) with the SHA-256 of all "
                        + "of it. "
                        + "With format=3 as a parameter in Accept, the node streams tables without a leader, "
                        + "and needs no "
                        + "disk space for them.",
                    Body.Of(Binary, "application/vnd.raftcluster.backup"),
                    new Header("Content-Disposition", Text, "The file's name."),
                    new Header("Trailer", Text, "Content-Digest.")
                ),
            ],
            Problems = [Compacted, Overloaded, BackupFailed],
        };
}
