using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes <c>/v1/members</c>.</summary>
internal static class MemberSpec
{
    private static readonly Schema _url =
        Text.Described("The base URL of its HTTP API: http://HOST:PORT, the host an IP address or a DNS name.");

    private static readonly Schema _peer = Text.Described("Where it listens for the other nodes: HOST:PORT.");

    private static readonly Schema _promote = WordsOf<Promotion>()
        .Described("How it gets a vote: by itself when it has caught up, when role voter is asked for, or not at all (a read replica).");

    private static readonly Parameter _id = InPath("id", Identifier, "A member's name.");

    private static readonly Schema _newMember = Named("NewMember", ObjectOf(
        Required("id", Identifier),
        Required("url", _url),
        Required("peer", _peer),
        Optional("promote", _promote.Default("auto")),
        Optional("role", Words("learner")))
        .Closed());

    private static readonly Schema _alteredMember = Named("AlteredMember", ObjectOf(
        Optional("url", _url),
        Optional("peer", _peer),
        Optional("role", WordsOf<MemberRole>()),
        Optional("promote", _promote))
        .Closed().AtLeast(1));

    private static readonly Schema _listedMember = Named("ListedMember", ObjectOf(
        Required("id", Text),
        Required("role", WordsOf<MemberRole>()),
        Required("promote", _promote),
        Required("url", _url),
        Required("peer", _peer),
        Optional("matchIndex", Long, "The last entry known to be on its disk."),
        Optional("lag", Long, "How many entries it lacks."),
        Optional("lastContactMs", Long, "Milliseconds since it last answered the leader; absent for never.")));

    private static readonly Schema _members = Named("Members", ObjectOf(
        Required("cluster", Text, "The cluster's name."),
        Required("clusterId", Hex(16)),
        Optional("id", Number, "clusterId as an unsigned number of 64 bits, which JavaScript rounds."),
        Required("epoch", Int.AtLeast(1)),
        Required("index", Long, "The entry by which these are the members; 0 while they are those the cluster began with."),
        Required("term", Long, "That entry's term."),
        Required("committed", Bool, "Whether that entry is committed."),
        Required("members", ArrayOf(_listedMember)),
        Required("stateVersion", Int, "Up to which version entries may be proposed: part of the same entry, and never lowered.")));

    public static EndpointSpec List() => new("listMembers", "The members, as the leader sees them.")
    {
        Parameters = RequestHeaders.OfLeader,
        Responses = [new(200, "The members, as the leader sees them.", Body.Json(_members))],
    };

    public static EndpointSpec Add() => new("addMember", "Adds a member.")
    {
        Description =
            "It begins as a learner, and is given a vote when it has caught up; asking again with the same addresses changes nothing.",
        Parameters = RequestHeaders.OfLeader,
        Body = Body.Json(_newMember),
        Responses = [new(201, "It is a member.", Body.Json(_members)), new(200, "It was one already.", Body.Json(_members))],
        Problems = [MemberExists, AddressTaken, TooManyMembers, ChangeInProgress, WouldLoseQuorum, NotSupported, CommitTimeout],
    };

    public static EndpointSpec Alter() => new("alterMember", "Changes a member's addresses, its role, or how it is promoted.")
    {
        Parameters = [_id, .. RequestHeaders.OfLeader],
        Body = Body.Json(_alteredMember),
        Responses = [new(200, "It is so.", Body.Json(_members))],
        Problems =
        [
            NoSuchMember, AddressTaken, LearnerBehind, TooManyMembers, ChangeInProgress, WouldLoseQuorum, NotSupported, CommitTimeout,
        ],
    };

    public static EndpointSpec Remove() => new("removeMember", "Removes a member: it stops itself when it hears of it.")
    {
        Parameters = [_id, .. RequestHeaders.OfLeader],
        Responses = [new(200, "It is a member no more.", Body.Json(_members))],
        Problems = [NoSuchMember, ChangeInProgress, WouldLoseQuorum, NotSupported, CommitTimeout],
    };
}
