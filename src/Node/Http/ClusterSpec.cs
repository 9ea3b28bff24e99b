using RaftCluster.Node.Backups;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes <c>/v1/cluster</c>.</summary>
internal static class ClusterSpec
{
    private static readonly Schema _member = Named("Member", ObjectOf(
        Required("id", Text),
        Required("role", WordsOf<MemberRole>()),
        Required("url", Url),
        Required("peer", Text),
        Required("matchIndex", Long.OrNull()),
        Required("lag", Long.OrNull()),
        Required("lastContactMs", Long.OrNull()),
        Optional(
            "stateVersion",
            Int.OrNull(),
            "Up to which version it can apply entries, as it told this node; null while it has said nothing."),
        Optional("snapshot", ObjectOf(Required("index", Long), Required("bytes", Long), Required("totalBytes", Long))
            .Described("A snapshot on its way to this member, or into the asked node when it is this member; absent otherwise.")),
        Optional("disk", ObjectOf(Required("free", Amount, "Its free bytes."), Required("low", Bool))
            .Described("The room on its disk as it said last; only the leader knows."))));

    private static readonly Schema _backup = Named("Backup", ObjectOf(
        Required("folder", Text),
        Optional("file", Text, "The newest one; absent while there is none."),
        Optional("kind", Words(BackupHeader.Full, BackupHeader.Increment)),
        Optional("at", Timestamp),
        Optional("revision", Long, "The revision that it reaches."),
        Optional("bytes", Long),
        Optional("next", Timestamp, "When the next one is due."),
        Required("error", Text.OrNull(), "Why the last try failed; null when it did not."))
        .Described("The backups that this node makes by itself; absent when it makes none."));

    private static readonly Schema _disk = Named("Disk", ObjectOf(
        Required("folder", Text, "The node's data folder."),
        Required("total", Amount, "The disk's size."),
        Required("free", Amount, "The free space."),
        Required("reserve", Amount, "The space that is to stay free: --disk-reserve."),
        Required("working", Amount, "The space that must be free beside the reserve, for rewriting files."),
        Required(
            "low",
            Bool,
            "Whether there is less than both, or was and has not become an "
            + "eighth of the reserve more: then only what makes room is written."),
        Required("log", Amount, "The log, the term and the vote."),
        Required("spare", Amount, "The log's next file, kept ready."),
        Required("rows", Amount, "The rows with their history."),
        Required("snapshots", Amount, "Snapshots that are being received, and what copies that are being sent hold alone."),
        Required("aside", Amount, "Logs that were set aside as damaged."),
        Required("backups", Amount, "The folder backups."),
        Required("other", Amount, "All else."))
        .Described("The contents of a node's disk, by kind, in bytes; the sizes are at most 2 s old."));

    private static readonly Schema _load = Named("Load", ObjectOf(
        Required("reads", NodeSpec.Latency.OrNull(), "Those that only read; null when there were none."),
        Required("writes", NodeSpec.Latency.OrNull(), "Those that were to change something; null when there were none."),
        Required("failed", Amount, "How many of both were answered with a status of 500 or more."),
        Required("syncs", NodeSpec.Latency.OrNull(), "How long the log's syncs took; null when there were none."))
        .Described(
            "The requests for rows that clients sent to this node since its start, and how long "
            + "they lately took. A forwarded request is counted on the node that forwarded it."));

    private static readonly Schema _cluster = Named("Cluster", ObjectOf(
        Required("id", Hex(16)),
        Required("name", Text),
        Required("epoch", Int.AtLeast(1)),
        Required("node", Text),
        Required("role", WordsOf<Role>(HttpCodes.Text)),
        Required("leader", CommonSpec.Leader.OrNull()),
        Required("term", Long),
        Required("failover", WordsOf<FailoverMode>(HttpCodes.Text), "Says whether this node stands for election by itself."),
        Required("drained", Bool, "Whether this node leaves leading to the others, for maintenance."),
        Required("version", Text, "The version of the product that this node runs."),
        Required("started", Timestamp, "When its process started."),
        Required("pid", Int, "Its process id, on its own machine."),
        Required("stateVersion", Int, "Up to which version entries are proposed in the cluster: all members can apply them."),
        Required("ownStateVersion", Int, "Up to which version this node can apply entries."),
        Optional(
            "rebuilding",
            Text,
            "Why this node is being rebuilt from the others; absent when it is "
            + "not. Until then it gives no vote and answers no read by itself."),
        Required("firstIndex", Long, "The first entry in this node's log; earlier entries are in its rows alone."),
        Required("lastIndex", Long),
        Required("commitIndex", Long),
        Required("appliedIndex", Long),
        Required("revision", Long),
        Required("stateHash", Hex(32)),
        Required(
            "configurationIndex",
            Long,
            "The entry by which the members are what they are; 0 while they are those the cluster began with."),
        Required("members", ArrayOf(_member)),
        Optional("oldestRevision", Long, "The oldest revision that this node can read."),
        Optional("backup", _backup),
        Optional("disk", _disk),
        Required("load", _load)));

    private static readonly Schema _clusterNodes = Named("ClusterNodes", ObjectOf(
        Required("node", Text, "The node that asked."),
        Required("at", Timestamp, "When it did, by its own clock: at most half a second ago."),
        Required("nodes", ArrayOf(ObjectOf(
            Required("id", Text),
            Required("role", WordsOf<MemberRole>()),
            Required("url", Url),
            Required("tookMs", Number, "How long its answer took, in milliseconds."),
            Optional("view", _cluster, "Its answer; absent when it gave none."),
            Optional("failure", Text, "Why there is no view; absent when there is one.")))))
        .Described("Every member's status, collected by one of them."));

    private static readonly Schema _leadership = Named("Leadership", ObjectOf(
        Required("leader", CommonSpec.Leader.OrNull()),
        Required("term", Long)));

    private static readonly Schema _drained = Named("Drained", ObjectOf(
        Required("node", Text),
        Required("drained", Bool),
        Required("leader", CommonSpec.Leader.OrNull()),
        Required("term", Long)));

    public static EndpointSpec Get() => new("getCluster", "How this node sees the cluster.")
    {
        Parameters = RequestHeaders.OfNode,
        Responses = [new(200, "Its view, now.", Body.Json(_cluster))],
    };

    public static EndpointSpec Survey() => new("getClusterNodes", "Every member's own view of the cluster, asked for by this node.")
    {
        Parameters = RequestHeaders.OfNode,
        Responses =
        [
            new(
                200,
                $"Each member's status, or the reason why it did not answer within {Api.MemberSurvey.TimeLimit.TotalSeconds} s.",
                Body.Json(_clusterNodes)),
        ],
    };

    public static EndpointSpec Transfer() => new("transferLeadership", "The leader hands over to a chosen node.")
    {
        Description = "Any node takes this request.",
        Parameters = RequestHeaders.OfNode,
        Body = Naming("to", "The node that is to lead; the one that has the most of the log when none is named."),
        Responses = [new(200, "That node leads.", Body.Json(_leadership))],
        Problems = [LeaderNotChanged, NoLeader],
    };

    public static EndpointSpec FailOver() => new(
        "failOver", "A node stands for election, since nobody leads: with --failover manual the only way to a new leader.")
    {
        Parameters = RequestHeaders.OfNode,
        Body = Naming("to", "The node that is to stand; the one asked when none is named."),
        Responses = [new(200, "That node leads.", Body.Json(_leadership))],
        Problems = [LeaderNotChanged, NoLeader],
    };

    public static EndpointSpec Drain() => new(
        "drainNode",
        "A node leaves leading to the others, for maintenance: it hands over, and does not stand for election until it is undrained.")
    {
        Description = "It votes and replicates, and stays drained over restarts.",
        Parameters = RequestHeaders.OfNode,
        Body = Naming("node", "The node; the one asked when none is named."),
        Responses = [new(200, "It is drained, and does not lead.", Body.Json(_drained))],
        Problems = [LeaderNotChanged, NoLeader],
    };

    public static EndpointSpec Undrain() => new("undrainNode", "A drained node may lead again.")
    {
        Parameters = RequestHeaders.OfNode,
        Body = Naming("node", "The node; the one asked when none is named."),
        Responses = [new(200, "It is not drained.", Body.Json(_drained))],
        Problems = [LeaderNotChanged, NoLeader],
    };

    private static Body Naming(string member, string description) =>
        Body.Json(ObjectOf(Optional(member, Text.OrNull(), description)).Closed()) with { IsOptional = true };
}
