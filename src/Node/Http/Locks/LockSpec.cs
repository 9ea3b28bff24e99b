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
                "The fencing token, fence, increases with every grant: send it as Raft-Fence with each write "
                + "under the lock. The lock is held until its lease ends; renew the lease with PUT "
                + "/v1/leases/{lease}. The position in the queue is replicated, and is kept while the request is "
                + "open. If the connection or a node fails, a retry by the same owner continues from that "
                + "position. A request that ends without the lock loses its position: at once when its wait "
                + "times out, or a second after its client disconnects. Requesting a lock that the same owner "
                + "holds renews its lease for the full original ttl, which the response reports. With an "
                + "Idempotency-Key, a lock is acquired only once: a retry returns 200 as long as that grant "
                + "lasts, and afterwards 409 (held, or conflict if the lock is free). A retry of a rejected "
                + "request is executed again.",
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
                    "How long to wait for the lock when another owner holds it, up to "
                        + $"{Duration.Format(RequestOptions.MaxWait)}; if omitted, the request does "
                        + "not wait. The commit has a time limit of its own."
                ),
                InQuery(
                    "owner",
                    Text,
                    $"The owner's name: up to {LeaseRecord.MaximumOwnerLength} bytes. A request with "
                        + "the same owner keeps that owner's lock or position in the queue. If omitted, it "
                        + "is the Idempotency-Key, or else a generated name."
                ),
                InQuery(
                    "guard",
                    ArrayOf(Text),
                    "Keys with this prefix can be written only with the fencing token of this lock's current "
                        + $"holder, until the guard is dropped; may be specified up to {LockRequests.MaxGuards} times."
                ),
                InQuery("guard-table", Text.Default(TableNames.KeyValue), "The table that contains the guarded keys."),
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
                InQuery(
                    "owner",
                    Text,
                    "Releases the lock only if this owner holds it. If this owner is waiting, it leaves the queue."
                ),
                InQuery("fence", Long, "Releases the lock only if it is held with this fencing token (a number)."),
                InQuery("force", Bool, "Releases the lock, whichever owner holds it."),
                InQuery(
                    "guard",
                    Exactly("drop"),
                    "drop: also removes the lock's guards, so that the guarded rows "
                        + "can be written without a fencing token."
                ),
                .. RequestHeaders.OfWrites,
            ],
            Responses = [new(200, "The lock was released.", Body.Json(_lockReleased), Replayed)],
            Problems = [Absent, Held, DiskFull, NotHome],
        };
}
