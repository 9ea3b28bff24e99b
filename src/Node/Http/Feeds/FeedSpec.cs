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
            "The row itself for a JSON row of a table; otherwise its value and content type. It "
                + "is null if there is no row, or if that revision was compacted."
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
            Optional("lease", Long, "The lease that the row is attached to, if any."),
            CommonSpec.AsText("lease"),
            Optional("expired", Bool, "Present on a delete if the row's ttl or lease ran out."),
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
            Required("source", AnyObject, "The cluster's name, and the change's table, key, revision and expired."),
            Required("op", Words("c", "u", "d", "r")),
            Required("ts_ms", Long)
        )
    );

    private static readonly Schema _changeBatch = Named(
        "ChangeBatch",
        ObjectOf(
            Required("events", ArrayOf(AnyOf(_changeEvent, _envelope))),
            Required("next", Long, "The revision at which the next batch begins.")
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
        new("followChanges", "Streams the row changes of each transaction, as a change feed.")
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
                    "The id of the last event that was seen: the feed continues after it, "
                        + "and from is ignored. An id from another incarnation of the cluster, "
                        + "such as from before a restore, is rejected."
                ),
                InQuery("table", Text, "Only changes of this table; kv is the table of /v1/kv."),
                InQuery("prefix", Text, "Only changes of keys with this prefix."),
                InQuery(
                    "op",
                    Text.Examples("insert,update"),
                    "Only these kinds of changes, comma separated: insert, update, delete (which includes expiries) "
                        + "or expire. The initial rows of from=0 are always sent."
                ),
                InQuery(
                    "format",
                    Words("json", "debezium").Default("json"),
                    "debezium: each change is an event of its own, in Debezium's envelope. The default media "
                        + "type is then NDJSON, without progress or other notices between the events."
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
                    "text/event-stream (default), application/x-ndjson: an endless stream. application/json: "
                        + "one batch of the events that are available or that arrive within the wait time. With the "
                        + "parameter session=true, a stream announces session tokens that cover its events."
                ),
                InHeader(
                    HeaderNames.Consistency,
                    Text,
                    "With the value session, a feed that omits from or has from=0 starts only "
                        + "after the node has caught up with the Raft-Session token."
                ),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(
                    200,
                    "Each event is one transaction, without the changes that the filters exclude. Events come "
                        + "in revision order, from this node's own history. There are four types of Server-Sent "
                        + "Events. A change event has the revision as its id (from epoch 2 on, with a suffix that "
                        + "identifies the cluster's incarnation). A progress event comes at least every 10 s, with "
                        + "the revision that the feed has reached. A closed event comes when the reader does not "
                        + "keep up or the node stops; its field next is the revision to continue from. An error "
                        + "event, with a problem, comes when the next revision was compacted. NDJSON lines carry "
                        + "only the data; progress, closed and error lines have their type in the field event.",
                    Body.Of(Text, "text/event-stream")
                        .OrLinesOf(OneOf(_changeEvent, _envelope, _notice))
                        .Or(Body.Json(_changeBatch)),
                    _tableAbsent
                ),
                new(
                    204,
                    "No event arrived within the wait time (application/json only).",
                    Body: null,
                    new Header(HeaderNames.Next, Long, "The revision at which the next batch begins."),
                    _tableAbsent
                )
                {
                    // A HEAD request never gets this response.
                    IsOfGetOnly = true,
                },
            ],
            Problems = [Compacted, NotCaughtUp, Overloaded, NotSupported],
        };
}
