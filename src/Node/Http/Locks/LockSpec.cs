using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Locks;

/// <summary>Describes <c>/v1/locks</c>.</summary>
internal static class LockSpec
{
    private static readonly Parameter _name = InPath(
        "name",
        Text.AtLeast(1),
        $"1 to {FieldLimits.MaximumKeyLength:N0} bytes of UTF-8, read as a key is."
    );

    private static readonly Schema _lockHeld = Named(
        "LockHeld",
        ObjectOf(
            Required("name", Text),
            Required("owner", Text),
            Required("fence", Long),
            Required("lease", Long),
            Required("ttl", Period, "How long the holding lasts without a keep-alive of its lease."),
            Required("since", Timestamp),
            Required("revision", Long)
        )
    );

    private static readonly Schema _lockReleased = Named(
        "LockReleased",
        ObjectOf(Required("revision", Long), Required("released", Exactly(true)))
    );

    public static EndpointSpec List() =>
        new("listLocks", "Lists the locks that are held, and those that guard keys while not held, by name.")
        {
            Parameters =
            [
                InQuery("prefix", Text, "Only names with this prefix."),
                InQuery("start", Text, "From this name on: next of the page before."),
                InQuery(
                    "limit",
                    Int.Between(1, ReadLocks.MaxPageSize).Default(ReadLocks.MaxPageSize),
                    "How many at most."
                ),
                .. RequestHeaders.OfReads,
            ],
            Responses = [new(200, "A page of locks.", Body.Json(ResponseJson.Default.LockListBody))],
            Problems = [CommitTimeout],
        };

    public static EndpointSpec Get() =>
        new("readLock", "Returns who holds a lock, who waits for it, and which keys it guards.")
        {
            Parameters = [_name, .. RequestHeaders.OfReads],
            Responses =
            [
                new(200, "The lock.", Body.Json(ResponseJson.Default.LockStateBody)) { IsTypedForHead = true },
            ],
            Problems = [Absent, CommitTimeout],
        };

    public static EndpointSpec Acquire() =>
        new("acquireLock", "Acquires a lock, or waits for it in a fair queue.")
        {
            Description =
                "fence grows with every holding: send it as Raft-Fence with what is written under the lock. The holding lasts as long as "
                + "its lease: PUT /v1/leases/{lease} keeps it. The position in the queue is replicated: the open request keeps it, and when "
                + "the connection or a node fails, the same owner retries and continues from there. A request that ends unserved gives it "
                + "up: at once when its wait times out, a second later when its client has left. Requesting a lock that the same owner "
                + "holds is a keep-alive: the holding has its full time from then on, by the ttl that it began with, which the response "
                + "says. Under an Idempotency-Key a lock is acquired once: sent again, the request returns 200 as long as that holding "
                + "lasts, and 409 after that, held or, when the lock is not held, conflict. A rejected request is tried again.",
            Parameters =
            [
                _name,
                InQuery(
                    "ttl",
                    Period.Default("10s"),
                    $"How long the lock is held without a keep-alive of its lease: {CommonSpec.TtlRange}. "
                        + "An owner that already holds it or waits for it keeps its first ttl."
                ),
                InQuery(
                    "wait",
                    Period,
                    $"How long to wait for it when another holds it, up to {Duration.Format(RequestOptions.MaxWait)}; "
                        + "without, the response comes at once. The commit has a time limit of its own."
                ),
                InQuery(
                    "owner",
                    Text,
                    $"The owner's name: up to {LeaseRecord.MaximumOwnerLength} bytes. A request under the same name finds "
                        + "the lock, or its position in the queue. Without, the node makes a name, or takes the Idempotency-Key."
                ),
                InQuery(
                    "guard",
                    ArrayOf(Text),
                    "Keys that begin with this can be written only with the fence of this lock's "
                        + $"present holder, until the guard is dropped; may be specified up to {LockRequests.MaxGuards} times."
                ),
                InQuery("guard-table", Text.Default(TableNames.KeyValue), "The table of those keys."),
                .. RequestHeaders.OfWrites,
            ],
            Responses = [new(200, "The owner holds the lock.", Body.Json(_lockHeld), Replayed)],
            Problems = [Held, Conflict, TooLarge, DiskFull],
        };

    public static EndpointSpec Release() =>
        new("releaseLock", "Gives a lock back, and to the first that waits; its lease ends.")
        {
            Description = "One of owner, fence and force says whose holding is meant.",
            Parameters =
            [
                _name,
                InQuery("owner", Text, "The owner that must hold it, or that leaves its queue."),
                InQuery("fence", Long, "The fence it must be held with, as a number."),
                InQuery("force", Bool, "Releases it, whichever owner holds it."),
                InQuery("guard", Exactly("drop"), "drop: everybody may write the guarded rows afterwards."),
                .. RequestHeaders.OfWrites,
            ],
            Responses = [new(200, "It was given back.", Body.Json(_lockReleased), Replayed)],
            Problems = [Absent, Held, DiskFull],
        };
}
