using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Backups;

internal static class BackupSpec
{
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
                    "Requests an incremental backup: the changes since this revision, to apply on top of a backup "
                        + "that reaches it. It must be one that can still be read (oldestRevision), or 0."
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
                    "The backup. It is followed by the trailer Content-Digest (RFC 9530) with the SHA-256 of all of "
                        + "it.",
                    Body.Of(Binary, "application/vnd.raftcluster.backup"),
                    new Header("Content-Disposition", Text, "The file's name."),
                    new Header("Trailer", Text, "Content-Digest.")
                ),
            ],
            Problems = [Compacted, Overloaded, BackupFailed],
        };
}
