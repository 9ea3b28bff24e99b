using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Leases;

/// <summary>Describes <c>/v1/leases</c>.</summary>
internal static class LeaseSpec
{
    private static readonly Parameter _id = InPath("id", Long, "The lease's id.");

    private static readonly Schema _lease = Named(
        "Lease",
        ObjectOf(Required("id", Long), Required("ttl", Period), Required("revision", Long))
    );

    private static readonly Schema _leaseKept = Named(
        "LeaseKept",
        ObjectOf(Required("id", Long), CommonSpec.AsText("id"), Required("ttl", Period), Required("remainingMs", Long))
    );

    private static readonly Schema _leaseEnded = Named(
        "LeaseEnded",
        ObjectOf(
            Required("revision", Long),
            Required("deleted", Exactly(true)),
            Required("rows", Long, "How many rows went with it.")
        )
    );

    public static EndpointSpec Grant() =>
        new(
            "grantLease",
            "Makes a lease: rows put on it, and locks acquired with it, last as long as a client keeps it alive."
        )
        {
            Parameters = RequestHeaders.OfWrites,
            Body = Body.Json(
                ObjectOf(
                    Required("ttl", Period, $"How long it lasts without a keep-alive: {CommonSpec.TtlRange}."),
                    Optional("owner", Text, $"For people to read: up to {LeaseRecord.MaximumOwnerLength} bytes.")
                )
            ),
            Responses =
            [
                new(
                    201,
                    "The lease; its id is the revision that made it, plus an offset after a restore or a recovery.",
                    Body.Json(_lease),
                    Location,
                    Replayed
                ),
            ],
            Problems = [TooLarge, DiskFull],
        };

    public static EndpointSpec List() =>
        new("listLeases", "Lists the leases, in the order of their ids as text; the leader responds.")
        {
            Parameters =
            [
                InQuery("start", Long, "From this lease on: next of the page before."),
                InQuery(
                    "limit",
                    Int.Between(1, LeaseListing.MaxPageSize).Default(LeaseListing.MaxPageSize),
                    "How many at most."
                ),
                InQuery(
                    "ids",
                    Text,
                    $"Only the times of these leases: up to {LeaseListing.MaxIds}, with commas between them."
                ),
                .. RequestHeaders.OfLeader,
            ],
            Responses = [new(200, "A page of leases.", Body.Json(ResponseJson.Default.LeaseListBody))],
            Problems = [CommitTimeout],
        };

    public static EndpointSpec Get() =>
        new("readLease", "Returns what is left of a lease and what is on it; the leader responds.")
        {
            Parameters = [_id, .. RequestHeaders.OfLeader],
            Responses =
            [
                new(200, "The lease.", Body.Json(ResponseJson.Default.LeaseStateBody)) { IsTypedForHead = true },
            ],
            Problems = [LeaseAbsent, CommitTimeout],
        };

    public static EndpointSpec Keep() =>
        new(
            "keepLease",
            "A keep-alive: the lease has a full TTL from before the request reached "
                + "the leader, which proves that it leads by a round begun after that."
        )
        {
            Description = "It is not logged.",
            Parameters = [_id, .. RequestHeaders.OfLeader],
            Responses = [new(200, "It lives on.", Body.Json(_leaseKept))],
            Problems = [LeaseAbsent, CommitTimeout, DiskFull],
        };

    public static EndpointSpec End() =>
        new(
            "endLease",
            "Ends a lease: its rows are removed, its locks go to the next waiters, and it leaves all lock queues; all in one revision."
        )
        {
            Parameters = [_id, .. RequestHeaders.OfWrites],
            Responses = [new(200, "It has ended.", Body.Json(_leaseEnded), Replayed)],
            Problems = [LeaseAbsent],
        };
}
