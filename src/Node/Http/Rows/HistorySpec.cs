using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the endpoints for a row's history and for compaction, for the OpenAPI document.</summary>
internal static class HistorySpec
{
    private static readonly Schema _version = Named(
        "HistoryItem",
        ObjectOf(
                Required("revision", Long),
                Optional("at", Timestamp, "When a leader accepted the change. Absent before oldestRevision."),
                Required("op", Words("insert", "update", "delete")),
                Optional("expired", Bool, "Present on a delete if the row's ttl or lease ran out."),
                Optional("version", Long),
                Optional("value", Any, "Text in kv. Otherwise the row, with the columns that its table had then."),
                Optional("value64", Base64Text, "In kv: a value that is not UTF-8."),
                Optional("contentType", Text.OrNull()),
                Optional("lease", Long, "The lease that the row was attached to, if any."),
                CommonSpec.AsText("lease")
            )
            .Described("One change of a row. A delete has no version and no value.")
    );

    private static readonly Schema _history = Named(
        "RowHistory",
        ObjectOf(
            Required("revision", Long),
            Required("oldestRevision", Long, "The history before this revision was compacted."),
            Required("items", ArrayOf(_version)),
            Optional("next", Long, "The value of rev for the next page; absent on the last page.")
        )
    );

    public static EndpointSpec Get() =>
        new("getRowHistory", "Lists the versions and deletes of a row, newest first.")
        {
            Description = "The table may be kv. A leaderless table has no history.",
            Parameters =
            [
                CommonSpec.TableName,
                RowSpec.Key,
                InQuery(
                    "limit",
                    Int.Between(1, RangeParameters.MaxPageSize),
                    $"The maximum number of items. A page ends after {RowHistory.MaxVersions}, "
                        + "or earlier if values or transactions are large."
                ),
                CommonSpec.Revision,
                .. RequestHeaders.OfReads,
            ],
            Responses = [new(200, "The changes; none if the key has none in the history.", Body.Json(_history))],
            Problems = [TableAbsent],
        };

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
