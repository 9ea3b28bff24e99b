using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes compaction and backups.</summary>
internal static class HistorySpec
{
    public static EndpointSpec Compact() =>
        new("compact", "Drops history below a revision, on every node.")
        {
            Description = "Never current rows.",
            Parameters = RequestHeaders.OfWrites,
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
                            "With a revision that has not happened yet: it happens now, without a change, and those in between never do. "
                                + "Clients that kept a revision of another store, and continue from there, are then notified that it was "
                                + "compacted."
                        ),
                        Optional(
                            "force",
                            Bool.Default(false),
                            "Drops history that subscriptions hold too. They are lost then."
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
                "With all that was acknowledged before the request, unless it requests less (Raft-Consistency). It "
                + "is never forwarded to another node: call a follower to spare the leader. "
                + "docs/internals/formats/backup.md has the format. "
                + "Without its end, or the digest behind it, it is incomplete.",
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
                    "The backup. Behind its end follows the trailer Content-Digest (RFC 9530) with the SHA-256 of all "
                        + "of it. "
                        + "With format=3 as a parameter in Accept, the node streams tables without a leader, and needs no "
                        + "room for them.",
                    Body.Of(Binary, "application/vnd.raftcluster.backup"),
                    new Header("Content-Disposition", Text, "The file's name."),
                    new Header("Trailer", Text, "Content-Digest.")
                ),
            ],
            Problems = [Compacted, Overloaded, BackupFailed],
        };
}
