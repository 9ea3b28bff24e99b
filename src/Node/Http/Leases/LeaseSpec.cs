using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Leases;

/// <summary>Describes <c>/v1/leases</c> for the OpenAPI document.</summary>
internal static class LeaseSpec
{
    private static readonly Parameter _id = InPath("id", Long, "The lease's id.");

    private static readonly Schema _lease = Named(
        "Lease",
        ObjectOf(Required("id", Long), Required("ttl", Period), Required("revision", Long))
    );

    // AsText adds the field idText, which repeats a large id as a string, because JavaScript would round the number.
    private static readonly Schema _leaseKept = Named(
        "LeaseKept",
        ObjectOf(Required("id", Long), CommonSpec.AsText("id"), Required("ttl", Period), Required("remainingMs", Long))
    );

    private static readonly Schema _leaseEnded = Named(
        "LeaseEnded",
        ObjectOf(
            Required("revision", Long),
            Required("deleted", Exactly(true)),
            Required("rows", Long, "How many rows were removed with the lease.")
        )
    );

    public static EndpointSpec Grant() =>
        new(
            "grantLease",
            "Creates a lease: rows attached to it, and locks acquired with "
                + "it, last as long as a client keeps it alive."
        )
        {
            Parameters = RequestHeaders.OfWrites,
            Body = Body.Json(
                ObjectOf(
                    Required("ttl", Period, $"How long the lease lasts without a keep-alive: {CommonSpec.TtlRange}."),
                    Optional("owner", Text, $"A human-readable label of up to {LeaseRecord.MaximumOwnerLength} bytes.")
                )
            ),
            Responses =
            [
                new(
                    201,
                    "The lease; its id is the revision that created it, plus an offset after a restore or a recovery.",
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
                InQuery("start", Long, "The first lease to list. Pass the value of next from the previous page."),
                InQuery(
                    "limit",
                    Int.Between(1, LeaseListing.MaxPageSize).Default(LeaseListing.MaxPageSize),
                    "The maximum number of leases."
                ),
                InQuery(
                    "ids",
                    Text,
                    "Returns only the times of the leases with these ids: a "
                        + $"comma-separated list of up to {LeaseListing.MaxIds}."
                ),
                .. RequestHeaders.OfLeader,
            ],
            Responses = [new(200, "A page of leases.", Body.Json(ResponseJson.Default.LeaseListBody))],
            Problems = [CommitTimeout],
        };

    public static EndpointSpec Get() =>
        new("readLease", "Returns a lease's remaining time, rows and locks; the leader responds.")
        {
            Parameters = [_id, .. RequestHeaders.OfLeader],
            // IsTypedForHead: the HEAD operation lists the body's type too, because generated clients already have it.
            Responses =
            [
                new(200, "The lease.", Body.Json(ResponseJson.Default.LeaseStateBody)) { IsTypedForHead = true },
            ],
            Problems = [LeaseAbsent, CommitTimeout],
        };

    public static EndpointSpec Keep() =>
        new(
            "keepLease",
            "Renews a lease for its full TTL, counted from before the request reached "
                + "the leader. The leader first confirms its leadership with a majority."
        )
        {
            Description = "A renewal is normally not written to the Raft log.",
            Parameters = [_id, .. RequestHeaders.OfLeader],
            Responses = [new(200, "The lease was renewed.", Body.Json(_leaseKept))],
            Problems = [LeaseAbsent, CommitTimeout, DiskFull, NotHome],
        };

    public static EndpointSpec End() =>
        new(
            "endLease",
            "Revokes a lease: its rows are removed, its locks go to the next waiters, "
                + "and it leaves all lock queues; all in one revision."
        )
        {
            Parameters = [_id, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The lease was revoked.", Body.Json(_leaseEnded), Replayed)],
            Problems = [LeaseAbsent, NotHome],
        };
}
