using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes <c>/v1/members</c> for the OpenAPI document.</summary>
internal static class MemberSpec
{
    private const string NodeZone =
        "The value of the node's --zone option, sent by the node itself; empty if it is not set.";

    private static readonly Schema _members = TypeSchema.Of(MembersJson.Default.MembersBody);
    private static readonly Schema _url = TypeSchema.OfMember(MembersJson.Default.MemberBody, "url");
    private static readonly Schema _peer = TypeSchema.OfMember(MembersJson.Default.MemberBody, "peer");
    private static readonly Schema _promote = TypeSchema.OfMember(MembersJson.Default.MemberBody, "promote");

    private static readonly Parameter _id = InPath("id", Identifier, "A member's name.");

    // Closed() allows no other JSON properties than the listed ones.
    private static readonly Schema _newMember = Named(
        "NewMember",
        ObjectOf(
                Required("id", Identifier),
                Required("url", _url),
                Required("peer", _peer),
                Optional(
                    "promote",
                    _promote,
                    "How the learner is promoted to a voter. By default, its node's --promote decides."
                ),
                Optional("role", Words("learner")),
                Optional("replica", Bool, "A node with --replica sends true."),
                Optional("nodeZone", Text, NodeZone)
            )
            .Closed()
    );

    // AtLeast(1) on the object requires at least one property.
    private static readonly Schema _alteredMember = Named(
        "AlteredMember",
        ObjectOf(
                Optional("url", _url),
                Optional("peer", _peer),
                Optional("force", Bool, "With url or peer: moves the member even if the cluster loses its quorum."),
                Optional(
                    "self",
                    Bool,
                    "True when a node announces its own url and peer address. It "
                        + "lets the cluster reject a clone of that node."
                ),
                Optional("role", WordsOf<MemberRole>()),
                Optional("promote", _promote),
                Optional("nodeZone", Text, NodeZone),
                Optional(
                    "priority",
                    Int.AtLeast(0),
                    "The leadership priority, up to 1000. The healthy voter with the " + "highest priority leads."
                ),
                Optional(
                    "zone",
                    Identifier,
                    "The member's zone, for sharded tables. Change zone and weight in "
                        + "a separate request from the other fields."
                ),
                Optional(
                    "weight",
                    Int.AtLeast(0),
                    "The member's relative share of the partitions of sharded tables, "
                        + "up to 10,000. With 0, it stores no partitions."
                )
            )
            .Closed()
            .AtLeast(1)
    );

    public static EndpointSpec List() =>
        new("listMembers", "The members, as the leader sees them.")
        {
            Parameters = RequestHeaders.OfLeader,
            Responses = [new(200, "The members, as the leader sees them.", Body.Json(_members))],
        };

    public static EndpointSpec Add() =>
        new("addMember", "Adds a member.")
        {
            Description =
                "The member starts as a learner, and is promoted to a voter when it has "
                + "caught up; retrying with the same addresses changes nothing.",
            Parameters = RequestHeaders.OfLeader,
            Body = Body.Json(_newMember),
            Responses =
            [
                new(201, "The member was added.", Body.Json(_members)),
                new(200, "The node was already a member.", Body.Json(_members)),
            ],
            Problems =
            [
                MemberExists,
                AddressTaken,
                TooManyMembers,
                ChangeInProgress,
                WouldLoseQuorum,
                NotSupported,
                CommitTimeout,
            ],
        };

    public static EndpointSpec Alter() =>
        new("alterMember", "Changes a member's addresses, role, promotion, priority, zone or weight.")
        {
            Parameters = [_id, .. RequestHeaders.OfLeader],
            Body = Body.Json(_alteredMember),
            Responses = [new(200, "The member was changed.", Body.Json(_members))],
            Problems =
            [
                NoSuchMember,
                MemberExists,
                AddressTaken,
                LearnerBehind,
                TooManyMembers,
                ChangeInProgress,
                WouldLoseQuorum,
                NotSupported,
                CommitTimeout,
            ],
        };

    public static EndpointSpec FinishUpgrade() =>
        new(
            "finishUpgrade",
            "Finishes an upgrade by raising the cluster's state version (its log entry format) to the newest."
        )
        {
            Description =
                "All voters must be up, and all members must run the newest version. "
                + "Afterwards, members can't be downgraded to an older version.",
            Parameters = RequestHeaders.OfLeader,
            Responses = [new(200, "The cluster has the newest state version.", Body.Json(_members))],
            Problems = [ChangeInProgress, NotSupported, CommitTimeout],
        };

    public static EndpointSpec Remove() =>
        new("removeMember", "Removes a member: it stops itself when it learns of the removal.")
        {
            Parameters =
            [
                _id,
                InQuery(
                    "dead",
                    Bool,
                    "If the member does not respond, removes it without first moving its rows of leaderless "
                        + "tables to other members. Rows that only this member has are lost."
                ),
                .. RequestHeaders.OfLeader,
            ],
            Responses = [new(200, "The member was removed.", Body.Json(_members))],
            Problems = [NoSuchMember, ChangeInProgress, WouldLoseQuorum, NotSupported, CommitTimeout],
        };
}
