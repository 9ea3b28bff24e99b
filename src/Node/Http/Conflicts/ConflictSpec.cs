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
                Required("id", Text, "The id of this version, unique within the row."),
                Required(
                    "site",
                    Text.OrNull(),
                    "The site (cluster) that wrote this version; null while that site has no name."
                ),
                Required("time", Timestamp),
                Required("value", Any, "The row; null when it was removed."),
                Optional("deleted", Bool, "Whether the row was removed. It is left out when it was not."),
                Optional(
                    "ttlMs",
                    Long,
                    "In a leaderless table: the milliseconds until the version expires, or 0 if "
                        + "it never expires although the table has a default ttl."
                ),
                Required(
                    "state",
                    WordsOf<VersionState>(),
                    "current: the only version. open: one of several conflicting versions, "
                        + "until a write replaces them. lost: a later write won."
                )
            )
            .Described("One version of a row that may have been written concurrently.")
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
                            "The value to send as Raft-Resolve in a write that replaces the conflicting versions."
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
            "Lists the rows of a shared or leaderless table that have unresolved conflicts, or "
                + "versions that lost a conflict, as seen by the responding node."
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
