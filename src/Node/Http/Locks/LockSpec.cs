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

/// <summary>Describes <c>/v1/locks</c> for the OpenAPI document.</summary>
internal static class LockSpec
{
    private static readonly Parameter _name = InPath(
        "name",
        Text.AtLeast(1),
        $"1 to {FieldLimits.MaximumKeyLength:N0} bytes of UTF-8, percent-encoded like a key."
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
                InQuery("start", Text, "The first name to list. Pass the value of next from the previous page."),
                InQuery(
                    "limit",
                    Int.Between(1, ReadLocks.MaxPageSize).Default(ReadLocks.MaxPageSize),
                    "The maximum number of locks."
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
                // HEAD lists this type too, although it sends no body, so that generated clients keep their types.
                new(200, "The lock.", Body.Json(ResponseJson.Default.LockStateBody)) { IsTypedForHead = true },
            ],
            Problems = [Absent, CommitTimeout],
        };

    public static EndpointSpec Acquire() =>
        new("acquireLock", "Acquires a lock, or waits for it in a fair queue.")
        {
            Description =
                "fence increases with every grant: send it as Raft-Fence with each write under the lock. "
                + "The lock is held as long as "
                + "its lease lives: PUT /v1/leases/{lease} renews that. "
                + "The position in the queue is replicated: the open request keeps it, and when "
                + "the connection or a node fails, the same owner retries and continues from there. "
                + "A request that ends without the lock loses its "
                + "position: at once when its wait times out, a second later when its client has left. "
                + "Requesting a lock that the same owner "
                + "holds renews its lease for the full original ttl, which the response "
                + "reports. Under an Idempotency-Key a lock is acquired once: sent again, "
                + "the request returns 200 as long as that grant "
                + "lasts, and then 409: held, or conflict if the lock is free. "
                + "A request that was rejected is run again.",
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
                        + "if omitted, the request does not wait. The commit has a time limit of its own."
                ),
                InQuery(
                    "owner",
                    Text,
                    $"The owner's name: up to {LeaseRecord.MaximumOwnerLength} bytes. "
                        + $"A request under the same name finds "
                        + "the lock, or its position in the queue. If omitted, it is the Idempotency-Key, "
                        + "or else a generated name."
                ),
                InQuery(
                    "guard",
                    ArrayOf(Text),
                    "Keys that begin with this can be written only with the fence of this lock's "
                        + $"present holder, until the guard is dropped; "
                        + $"may be specified up to {LockRequests.MaxGuards} times."
                ),
                InQuery("guard-table", Text.Default(TableNames.KeyValue), "The table of those keys."),
                .. RequestHeaders.OfWrites,
            ],
            Responses = [new(200, "The owner holds the lock.", Body.Json(ResponseJson.Default.LockHeldBody), Replayed)],
            Problems = [Held, Conflict, TooLarge, DiskFull, NotHome],
        };

    public static EndpointSpec Release() =>
        new("releaseLock", "Releases a lock, ends its lease, and grants it to the first waiter.")
        {
            Description = "Specify owner, fence or force to say which grant to release.",
            Parameters =
            [
                _name,
                InQuery("owner", Text, "The owner that must hold it, or that leaves its queue."),
                InQuery("fence", Long, "The fence it must be held with, as a number."),
                InQuery("force", Bool, "Releases it, whichever owner holds it."),
                InQuery("guard", Exactly("drop"), "drop: everybody may write the guarded rows afterwards."),
                .. RequestHeaders.OfWrites,
            ],
            Responses = [new(200, "The lock was released.", Body.Json(_lockReleased), Replayed)],
            Problems = [Absent, Held, DiskFull, NotHome],
        };
}
