using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Conflicts;

/// <summary>Describes <c>/v1/conflicts</c> for the OpenAPI document.</summary>
internal static class ConflictSpec
{
    private static readonly Schema _version = Named(
        "RowVersion",
        ObjectOf(
                Required("id", Text, "Its name among the row's versions."),
                Required("site", Text.OrNull(), "The cluster that wrote it; null while that has no name."),
                Required("time", Timestamp),
                Required("value", Any, "The row; null when it was removed."),
                Optional("deleted", Bool, "Whether the row was removed. It is left out when it was not."),
                Optional(
                    "ttlMs",
                    Long,
                    "Without a leader: the milliseconds that are left, "
                        + "or 0 if it stays although the table has a default ttl."
                ),
                Required(
                    "state",
                    WordsOf<VersionState>(),
                    "current: the only version. open: one of several, until a write replaces them. lost: "
                        + "a later write won."
                )
            )
            .Described("A version of a row whose writers may not have known of each other.")
    );

    private static readonly Schema _openConflicts = Named(
        "OpenConflicts",
        ObjectOf(
            Required(
                "items",
                ArrayOf(
                    ObjectOf(
                        Required("key", Text),
                        Required(
                            "context",
                            Text,
                            "The value of Raft-Resolve with which a write replaces the open versions."
                        ),
                        Required("versions", ArrayOf(_version))
                    )
                )
            ),
            Required("next", Text.OrNull(), "The key to send as start for the next page.")
        )
    );

    public static EndpointSpec List() =>
        new(
            "getConflicts",
            "Lists the rows of a shared table, or of one without a leader, that have "
                + "open conflicts or versions that lost, as the node that responds has them."
        )
        {
            Parameters =
            [
                InQuery("table", Text, "The table.") with
                {
                    IsRequired = true,
                },
                InQuery("prefix", Text, "Only rows with this key prefix."),
                InQuery("start", Text, "The key from which to begin."),
                InQuery("limit", Int.Between(1, ConflictList.MaxRows), "The maximum number of rows."),
                .. RequestHeaders.OfNode,
            ],
            Responses = [new(200, "The rows.", Body.Json(_openConflicts))],
            Problems = [TableAbsent, NotCaughtUp],
        };
}
