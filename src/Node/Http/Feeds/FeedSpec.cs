using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>Describes the change feed, <c>/v1/changes</c>, for the OpenAPI document.</summary>
internal static class FeedSpec
{
    /// <summary>A row before or after a change.</summary>
    private static readonly Schema _row = AnyObject
        .OrNull()
        .Described(
            "null for none; the row itself for a JSON row of a table; otherwise its "
                + "value and content type. null also where it was dropped from the history."
        );

    /// <summary>
    /// The change of one row. <c>Key64</c> adds the field for a key that is not UTF-8. <c>AsText</c> adds a field that
    /// repeats a large id as a string, because JavaScript would round the number.
    /// </summary>
    private static readonly Schema _change = Named(
        "Change",
        ObjectOf(
            Required("op", Words("insert", "update", "delete", "snapshot")),
            Required("table", Text),
            Required("key", Text),
            CommonSpec.Key64,
            Required("before", _row),
            Required("after", _row),
            Optional("lease", Long, "The lease that the row is attached to, if it is."),
            CommonSpec.AsText("lease"),
            Optional("site", Text, "In a shared table: the site that wrote the change."),
            Optional("revision", Long, "With snapshot: the revision of the row's last change.")
        )
    );

    private static readonly Schema _changeEvent = Named(
        "ChangeEvent",
        ObjectOf(
            Required("revision", Long),
            Required("term", Long),
            Required("index", Long),
            Required("at", Timestamp, "When a leader accepted the transaction."),
            Required("changes", ArrayOf(_change))
        )
    );

    /// <summary>
    /// A change with <c>format=debezium</c>. Its op is c (create), u (update), d (delete) or r (an initial row).
    /// </summary>
    private static readonly Schema _envelope = Named(
        "DebeziumEnvelope",
        ObjectOf(
            Required("before", AnyObject.OrNull()),
            Required("after", AnyObject.OrNull()),
            Required("source", AnyObject, "The cluster's name, and the change's table, key and revision."),
            Required("op", Words("c", "u", "d", "r")),
            Required("ts_ms", Long)
        )
    );

    private static readonly Schema _changeBatch = Named(
        "ChangeBatch",
        ObjectOf(
            Required("events", ArrayOf(AnyOf(_changeEvent, _envelope))),
            Required("next", Long, "Where the next batch begins.")
        )
    );

    private static readonly Schema _notice = Named(
        "FeedNotice",
        OneOf(
                ObjectOf(
                    Required("event", Exactly("progress")),
                    Required("revision", Long),
                    Optional("noLeader", Bool, "The node knows no leader, so other nodes may have newer changes.")
                ),
                ObjectOf(Required("event", Exactly("session")), Required("revision", Long), Required("session", Text)),
                ObjectOf(
                    Required("event", Exactly("closed")),
                    Required("reason", Text),
                    Required("detail", Text),
                    Required("next", Long)
                ),
                AllOf(ObjectOf(Required("event", Exactly("error"))), ProblemSpec.Details)
            )
            .Described("An event of a feed that is not a transaction.")
    );

    private static readonly Header _tableAbsent = new(
        HeaderNames.TableAbsent,
        Bool,
        "The table does not exist. The feed waits for it."
    );

    public static EndpointSpec Follow() =>
        new("followChanges", "Follows what each transaction did to which row.")
        {
            Parameters =
            [
                InQuery(
                    "from",
                    Amount,
                    "The first revision; one in the future is waited for. With 0, "
                        + "the feed sends all current rows, then "
                        + "every change after that. Without it and Last-Event-ID, the feed begins with the next change."
                ),
                InHeader(
                    HeaderNames.LastEventId,
                    Text.Matching("^[0-9]+(@[0-9]+-[0-9a-f]{8})?$"),
                    "The id of the last event that was seen: the feed continues after it, whatever from says. One "
                        + "of another history is rejected: after a backup was restored, ids are of the new epoch."
                ),
                InQuery("table", Text, "Only changes of this table; kv is the table of /v1/kv."),
                InQuery("prefix", Text, "Only changes of keys with this prefix."),
                InQuery(
                    "op",
                    Text.Examples("insert,update"),
                    "Only these kinds of changes, comma separated. The initial rows of from=0 are always sent."
                ),
                InQuery(
                    "format",
                    Words("json", "debezium").Default("json"),
                    "debezium: each change is an event of its own, in Debezium's envelope. Lines are then the default, "
                        + "and have no notices between them."
                ),
                InQuery(
                    "key-column",
                    Bool,
                    "With format=debezium: adds the row's key to the columns of a table's rows."
                ),
                InQuery(
                    "resume",
                    Text,
                    "With from=0: continues the initial rows after the last that was received. It is "
                        + "REVISION/TABLE/KEY, with the revision of that row's event."
                ),
                InHeader(
                    "Accept",
                    Text,
                    "text/event-stream (default), application/x-ndjson: a feed without an end. "
                        + "application/json: one batch, of the events that are there or that come within the wait. "
                        + "With the parameter session=true, a stream announces session tokens that cover its events."
                ),
                InHeader(
                    HeaderNames.Consistency,
                    Text,
                    "With session, a feed without from, or from 0, starts once the node has what Raft-Session names."
                ),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(
                    200,
                    "Every event is one transaction, "
                        + "complete except for the changes that the filters leave out, in the order "
                        + "of revisions, from this node's own history. Server-Sent Events: "
                        + "event change with the revision as "
                        + "its id (and, from epoch 2 on, followed by a mark that identifies the history); "
                        + "progress, at least every 10 s, "
                        + "with the revision that the feed has reached; closed, "
                        + "when the reader does not keep up or the node "
                        + "stops, with next, the revision to continue from; error, with a problem, "
                        + "when what comes next was "
                        + "compacted. Lines carry only the data; progress, "
                        + "closed and error have their name in the member event.",
                    Body.Of(Text, "text/event-stream")
                        .OrLinesOf(OneOf(_changeEvent, _envelope, _notice))
                        .Or(Body.Json(_changeBatch)),
                    _tableAbsent
                ),
                new(
                    204,
                    "Nothing came within the wait (application/json only).",
                    Body: null,
                    new Header(HeaderNames.Next, Long, "Where the next batch begins."),
                    _tableAbsent
                )
                {
                    // A HEAD request never gets this response.
                    IsOfGetOnly = true,
                },
            ],
            Problems = [Compacted, NotCaughtUp, Overloaded],
        };
}
