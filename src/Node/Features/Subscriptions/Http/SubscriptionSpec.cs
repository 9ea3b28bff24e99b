using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Describes <c>/v1/subscriptions</c> for the OpenAPI document. Each public method is one endpoint. An object that is
/// <c>Closed</c> allows no other members, and <c>Replayed</c> is the header that marks a stored outcome.
/// </summary>
internal static class SubscriptionSpec
{
    public const string ClaimNumber = "The claim's number, as take returned it.";

    private const string Rights =
        "A token must be able to read all rows that the subscription covers. To take events or change it, the token "
        + "must also own it, or be able to write those rows. A webhook (push) needs the role admin.";

    private static readonly Parameter _name = InPath("name", Identifier, "The subscription's name.");
    private static readonly Parameter[] _ofLeader = [_name, .. RequestHeaders.OfLeader];
    private static readonly Parameter[] _ofWrite = [_name, .. RequestHeaders.OfWrites];
    private static readonly Field _claim = Required("claim", Long.AtLeast(1), ClaimNumber);
    private static readonly Field _secret = Optional(
        "secret",
        Text,
        $"A signing secret that the caller chooses: {PushSecrets.Form}."
    );

    private static readonly Field[] _push =
    [
        Required("url", Url, "The webhook's URL. The leader's --webhook-allow must allow it."),
        Optional(
            "headers",
            MapOf(Text.OrNull()).AtMost(PushInput.MaxHeaders),
            "Headers of each request. Responses show null for each value, and null keeps the stored value."
        ),
        Optional("timeout", Period.Default("15s"), "The timeout of a webhook request."),
        Optional(
            "concurrency",
            Int.Between(1, PushInput.MaxConcurrency).Default(16),
            "The maximum number of concurrent requests."
        ),
        Optional("most", Int.Between(1, PushInput.MaxEvents).Default(1), "The maximum number of events in a request."),
    ];

    private static readonly Field[] _options =
    [
        Optional("table", Text, "The table to subscribe to. By default, kv and all tables with a leader."),
        Optional("prefix", Text, "The key prefix to subscribe to."),
        Optional(
            "on",
            ArrayOf(Words("insert", "update", "delete", "expire")),
            "The kinds of changes to deliver. By default, all. With delete it also gets expiries."
        ),
        Optional(
            "where",
            ArrayOf(Text),
            "Filters as column:op:value, on the row after the change, or before a delete."
        ),
        Optional("changed", ArrayOf(Text), "An update is delivered only if it changes one of these columns."),
        Optional(
            "order",
            Words("key", "total").Default("key"),
            "The ordering guarantee: which events are delivered in order, one at a time."
        ),
        Optional("by", Text, "The column whose value orders events in place of the row's key."),
        Optional(
            "origin",
            Words("own", "any").Default("own"),
            "For shared tables: selects changes by the site where they were made."
        ),
        Optional(
            "hold",
            Period.Default("96h"),
            "How long the subscription protects undelivered history from compaction."
        ),
        Optional("claimFor", Period.Default("30s"), "How long a worker's claim lasts."),
        Optional(
            "retries",
            ArrayOf(Period).AtMost(SubscriptionInput.MaxRetries),
            "The delays between delivery attempts."
        ),
        Optional(
            "onFailure",
            Words("dead", "stop").Default("dead"),
            "What happens when the last attempt fails: the event becomes a dead letter, or delivery for its key stops."
        ),
        Optional(
            "format",
            Words(SubscriptionDefinition.Formats).Default("json"),
            "The format of the events in webhook requests."
        ),
        Optional("keyColumn", Bool, "With the format debezium: adds the row's key to the columns of a table's rows."),
    ];

    private static readonly Schema _newSubscription = Named(
        "NewSubscription",
        ObjectOf([
                .. _options,
                Optional(
                    "from",
                    Amount,
                    "Where a new subscription starts: a revision, or 0 for all rows. By default, at the next change."
                ),
                Optional(
                    "owner",
                    Text,
                    "The token that owns the subscription; only an admin may name another. By default, its creator "
                        + "or current owner. If it is specified, or the creator only reads, other tokens that only "
                        + "read can't take events."
                ),
                Optional(
                    "push",
                    ObjectOf([.. _push, _secret]).Closed(),
                    "The webhook that receives the events. If it is omitted, workers take the events."
                ),
            ])
            .Closed()
    );

    // The members that every response about one subscription starts with.
    private static readonly Field[] _head =
    [
        Required("name", Text),
        Required("revision", Long, "The revision of its definition."),
        Required(
            "definition",
            Named("SubscriptionDefinition", ObjectOf([.. _options, Optional("push", ObjectOf(_push))]))
        ),
    ];

    private static readonly Schema _defined = Named(
        "DefinedSubscription",
        ObjectOf([
            .. _head,
            Optional(
                "secret",
                Text,
                "The webhook's signing secret, if this request generated it. It is not shown again."
            ),
        ])
    );

    private static readonly Schema _status = Named(
        "Subscription",
        TypeSchema.Of(
            StatusJson.Default.SubscriptionStatus,
            [.. _head, Required("state", WordsOf<SubscriptionState>())]
        )
    );

    private static readonly Schema _event = Named(
        "SubscriptionEvent",
        ObjectOf(
            Required("id", Text, "The event's id, which is the same in every delivery attempt."),
            Required("revision", Long),
            Required("at", Timestamp),
            Required("attempt", Int, "From 1."),
            Required("op", Words("insert", "update", "delete", EventMetadata.Snapshot)),
            Required("table", Text),
            Required("key", Text),
            CommonSpec.Key64,
            Required("before", AnyObject.OrNull(), "The row before the change, as the change feed shows it."),
            Required("after", AnyObject.OrNull(), "The row after the change."),
            Optional("lease", Long, "The lease that the row is attached to."),
            // Repeats the lease's id as a string, for clients that would round a large number.
            CommonSpec.AsText("lease"),
            Optional("expired", Bool, "Present on a delete if the row's ttl or lease ran out."),
            Optional("site", Text, "For a shared table: the site that wrote the change.")
        )
    );

    private static readonly Response _statusResponse = new(200, "The subscription's status.", Body.Json(_status));

    public static EndpointSpec List() =>
        new("listSubscriptions", "The subscriptions that the token may see.")
        {
            HeadId = "headListSubscriptions",
            Parameters = RequestHeaders.OfLeader,
            Responses =
            [
                new(
                    200,
                    "The subscriptions, ordered by name.",
                    Body.Json(ObjectOf(Required("revision", Long), Required("items", ArrayOf(_status))))
                ),
            ],
        };

    public static EndpointSpec Get() =>
        OfLeader("getSubscription", "A subscription's definition and progress.", _statusResponse);

    public static EndpointSpec Put() =>
        new("putSubscription", "Creates a subscription, or changes its definition.")
        {
            Description = $"Changing the definition keeps the subscription's progress. {Rights}",
            Parameters = _ofWrite,
            Body = Body.Json(_newSubscription),
            Responses =
            [
                new(201, "The subscription was created.", Body.Json(_defined), Replayed),
                new(200, "The subscription already existed.", Body.Json(_defined), Replayed),
            ],
            Problems = [TableAbsent, Conflict, Compacted, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteSubscription", "Removes a subscription and its dead letters.")
        {
            Description = Rights,
            Parameters = _ofWrite,
            Responses = [new(200, "The subscription was removed.", Body.Json(CommonSpec.DeletedRow), Replayed)],
            Problems = [Absent, DiskFull],
        };

    public static EndpointSpec Take() =>
        new("takeEvents", "Claims events for a worker: at most one of each key.")
        {
            Description = $"With the parameter wait it waits up to that long for the first event. {Rights}",
            Parameters =
            [
                .. _ofLeader,
                InQuery("worker", Text, "The worker's name, for traces and the logs of proxies."),
                InQuery(
                    "most",
                    Int.Between(1, WorkerRequests.MaxEvents).Default(SubscriptionCalls.DefaultCount),
                    "The maximum number of events."
                ),
            ],
            Responses =
            [
                new(
                    200,
                    "The events, or none.",
                    Body.Json(
                        ObjectOf(
                            Optional("claim", Long, "The claim's number; absent if there are no events."),
                            Optional("until", Period, "How long the claim lasts."),
                            Required("events", ArrayOf(_event)),
                            Optional("state", Words("paused"), "Tells why there are no events.")
                        )
                    )
                ),
            ],
            Problems = [Absent, Conflict, Compacted, CommitTimeout],
        };

    public static EndpointSpec Settle() =>
        OfLeader(
            "settleEvents",
            "Acknowledges events of a claim, or releases them for redelivery. Events that are not listed stay claimed.",
            new(
                200,
                "The outcomes were saved, by this request or an earlier one.",
                Body.Json(StatusJson.Default.SettledBody)
            )
        ) with
        {
            Body = Body.Json(
                ObjectOf(
                        _claim,
                        Optional("done", ArrayOf(Text).AtMost(WorkerRequests.MaxEvents), "The ids of finished events."),
                        Optional(
                            "release",
                            ArrayOf(Text).AtMost(WorkerRequests.MaxEvents),
                            "The ids of events that were not started. They are released without counting as a "
                                + "delivery attempt."
                        ),
                        Optional(
                            "again",
                            ArrayOf(
                                    ObjectOf(
                                            Required("id", Text),
                                            Optional(
                                                "after",
                                                Period,
                                                "The pause before the next attempt. By default, "
                                                    + "the next pause in retries."
                                            ),
                                            Optional(
                                                "why",
                                                Text,
                                                "The reason for the failure, shown in the status and the dead letter."
                                            )
                                        )
                                        .Closed()
                                )
                                .AtMost(WorkerRequests.MaxEvents)
                        )
                    )
                    .Closed()
            ),
            Problems = [Absent, Conflict, CommitTimeout],
        };

    public static EndpointSpec Extend() =>
        OfLeader(
            "extendClaim",
            "Renews a worker's claim on events for its full duration.",
            new(200, "The claim was extended.", Body.Json(StatusJson.Default.ExtendedBody))
        ) with
        {
            Body = Body.Json(ObjectOf(_claim).Closed()),
            Problems = [Absent, Conflict, CommitTimeout],
        };

    public static EndpointSpec Pause() =>
        OfLeader("pauseSubscription", "Pauses the delivery of a subscription's events.", _statusResponse) with
        {
            Problems = [Absent, CommitTimeout],
        };

    public static EndpointSpec Resume() =>
        OfLeader(
            "resumeSubscription",
            "Resumes a paused subscription, and retries failed events immediately.",
            _statusResponse
        ) with
        {
            Problems = [Absent, Conflict, Compacted, CommitTimeout],
        };

    public static EndpointSpec Replay() =>
        new("replaySubscription", "Delivers events again, either from a given revision or from the dead letters.")
        {
            Description = Rights,
            Parameters = _ofWrite,
            Body = Body.Json(
                ObjectOf(
                        Optional(
                            "from",
                            OneOf(Amount, Words("now")),
                            "The first revision, 0 for all rows, or now for the next change."
                        ),
                        Optional("dead", Bool, "Replays the dead letters. Use it instead of from.")
                    )
                    .Closed()
            ),
            Responses =
            [
                new(
                    200,
                    "The subscription's definition, or its status if dead letters were replayed.",
                    Body.Json(AnyOf(_defined, _status)),
                    Replayed
                ),
            ],
            Problems = [Absent, Compacted, DiskFull],
        };

    public static EndpointSpec Secret() =>
        new("renewSubscriptionSecret", "Rotates a webhook's signing secret.")
        {
            Description = "Requests are also signed with the old secret for 24 hours.",
            Parameters = _ofWrite,
            Body = Body.Json(ObjectOf(_secret).Closed()) with { IsOptional = true },
            Responses = [new(200, "Requests are now signed with the new secret.", Body.Json(_defined), Replayed)],
            Problems = [Absent, Conflict, DiskFull],
        };

    public static EndpointSpec ListLetters() =>
        new("listDeadLetters", "The events whose last attempt has failed.")
        {
            HeadId = "headListDeadLetters",
            Description = Rights,
            Parameters =
            [
                .. _ofLeader,
                InQuery(
                    "limit",
                    Int.Between(1, SubscriptionRequests.MaxLetters).Default(SubscriptionCalls.DefaultCount),
                    "The maximum number of dead letters."
                ),
                InQuery("after", Text, "The value of next in the previous page."),
            ],
            Responses =
            [
                new(
                    200,
                    "A page, in the order of the changes.",
                    Body.Json(
                        ObjectOf(
                            Required(
                                "items",
                                ArrayOf(
                                    ObjectOf(
                                        Required("id", Text),
                                        Required("at", Timestamp, "When the event became a dead letter."),
                                        Required("attempts", Int),
                                        Required("why", Text),
                                        Required("event", _event)
                                    )
                                )
                            ),
                            Optional("next", Text, "Absent on the last page.")
                        )
                    )
                ),
            ],
            Problems = [Absent],
        };

    public static EndpointSpec Discard() =>
        OfLeader("discardDeadLetters", "Removes all dead letters.", _statusResponse) with
        {
            Problems = [Absent, CommitTimeout],
        };

    /// <summary>An endpoint of one subscription that the leader serves, with the usual rights and errors.</summary>
    private static EndpointSpec OfLeader(string id, string summary, Response response) =>
        new(id, summary)
        {
            Description = Rights,
            Parameters = _ofLeader,
            Responses = [response],
            Problems = [Absent],
        };
}
