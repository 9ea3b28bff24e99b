using System.Globalization;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Membership;

[Described(Name = "Members")]
internal sealed record MembersBody(
    [Described("The cluster's name.")] string Cluster,
    [Described(HexDigits = 16)] string ClusterId,
    [Described(Minimum = 1)] int Epoch,
    [Described("The index of the log entry that set these members; 0 for the cluster's initial members.")] long Index,
    [Described("That entry's term.")] long Term,
    [Described("Whether that entry is committed.")] bool Committed,
    [Described("All members, by id.")] IReadOnlyList<MemberBody> Members,
    [Described(
        "The newest format of log entries that may be proposed. The same entry sets it, and it is never lowered."
    )]
        int StateVersion = 0,
    [Described(
        "The id of the cluster's incarnation. It changes with a restore, a recovery, or a start with empty data "
            + "directories.",
        HexDigits = 16
    )]
        string? HistoryId = null,
    [Described(
        "A warning that removing the member may have lost writes, or that the requested promotion mode may not apply."
    )]
        string? Warning = null
)
{
    /// <summary>Converts it to a configuration.</summary>
    /// <exception cref="InvalidDataException">A member is invalid.</exception>
    public ConfigurationAt ToConfiguration()
    {
        // The history id is the cluster id XOR the nonce, a random number drawn at the cluster's creation, so another
        // XOR recovers the nonce.
        var nonce = (Parse(HistoryId) ^ Id) ?? 0;
        var members = Members.Select(member => member.ToMember());
        return new ConfigurationAt(Index, Term, new ClusterConfiguration(members, StateVersion) { Nonce = nonce });
    }

    [Described("clusterId as an unsigned number of 64 bits, which JavaScript rounds.")]
    public ulong? Id => Parse(ClusterId);

    private static ulong? Parse(string? hex) =>
        ulong.TryParse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;
}

/// <summary>One member in the body of <c>/v1/members</c>.</summary>
[Described(Name = "ListedMember")]
internal sealed record MemberBody(
    string Id,
    [Described(Words = typeof(MemberRole))] string Role,
    [Described(
        "How it becomes a voter: automatically when it has caught up, when the role voter is requested, or never.",
        Words = typeof(Promotion)
    )]
        string Promote,
    [Described("The base URL of its HTTP API: http://HOST:PORT, the host an IP address or a DNS name.")] string Url,
    [Described("Where it listens for the other nodes: HOST:PORT.")] string Peer,
    [Described("The last entry known to be on its disk.")] long? MatchIndex = null,
    [Described("How many entries it is behind the leader.")] long? Lag = null,
    [Described("Milliseconds since it last responded to the leader; absent if it never has.")]
        long? LastContactMs = null,
    [Described("Its zone, for sharded tables; absent until such a table is created or an operator sets it.")]
        string? Zone = null,
    [Described("Its share of the partitions of sharded tables; absent when the zone is absent.")] int? Weight = null,
    [Described("From 0 to 1000. The healthy voter with the highest priority leads.")]
        int Priority = ConfiguredMember.DefaultPriority,
    [Described("Present once its priority was set. Its option --priority has no effect from then on.")]
        bool? PriorityAssigned = null,
    [Described("Present for a read replica: a learner that never votes, and is removed when it stops.")]
        bool? Replica = null,
    [Described("Its node's option --zone; absent without a read replica or --replace-dead-voters.")]
        string? NodeZone = null,
    [Described("The member from which a read replica gets the log and snapshots.")] string? FedBy = null,
    [Described(
        "Present for a learner whose promote was explicitly set to auto. Its option --promote then has no effect."
    )]
        bool? PromoteAssigned = null,
    [Described("Whether it needs no snapshot, and lacks so little of the log that commits would not wait for it.")]
        bool? CaughtUp = null
)
{
    /// <summary>Describes a member as the leader sees it. <c>lastIndex</c> is the end of the leader's log.</summary>
    public static MemberBody Of(MemberStatus status, long lastIndex) =>
        new(
            status.Member.Id,
            MemberWords.Of(status.Configured.Role),
            MemberWords.Of(status.Configured.Promotion),
            Addresses.Format(status.Member.Url),
            status.Member.Peer.ToString(),
            status.MatchIndex,
            Lag: status.MatchIndex is { } match ? Math.Max(0, lastIndex - match) : null,
            (long?)status.LastContact?.TotalMilliseconds,
            Priority: status.Configured.Priority,
            PriorityAssigned: status.Configured.AssignedPriority is null ? null : true,
            Replica: status.Configured.IsReplica ? true : null,
            NodeZone: status.Configured.Zone,
            FedBy: status.FedBy,
            PromoteAssigned: status.Configured.IsPromotionAssigned ? true : null,
            CaughtUp: status.HasCaughtUp
        );

    /// <summary>Converts it to a member.</summary>
    /// <exception cref="InvalidDataException">A field is invalid.</exception>
    public ConfiguredMember ToMember() =>
        NodeName.IsValid(Id)
        && Addresses.ReadUrl(Url, out var url) is null
        && Addresses.ReadPeer(Peer, out var peer) is null
        && MemberWords.Role(Role) is { } role
        && MemberWords.Promotion(Promote) is { } promotion
        && Priority is >= 0 and <= ConfiguredMember.MaxPriority
            ? new ConfiguredMember(new Member(Id, url, peer), role, promotion)
            {
                AssignedPriority = PriorityAssigned is true ? Priority : null,
                IsPromotionAssigned = PromoteAssigned is true,
                IsReplica = Replica is true,
                Zone = NodeZone,
            }
            : throw new InvalidDataException(
                $"'{Id}' at '{Url}' and '{Peer}', {Role}, {Promote}, is not a valid member"
            );
}

/// <summary>The names of roles and promotion modes in the HTTP API.</summary>
internal static class MemberWords
{
    public static string Of(MemberRole role) => role == MemberRole.Voter ? "voter" : "learner";

    public static string Of(Promotion promotion) =>
        promotion switch
        {
            Consensus.Promotion.Auto => "auto",
            Consensus.Promotion.Manual => "manual",
            _ => "never",
        };

    /// <returns>Null for another word.</returns>
    public static MemberRole? Role(string word) =>
        word switch
        {
            "voter" => MemberRole.Voter,
            "learner" => MemberRole.Learner,
            _ => null,
        };

    /// <returns>Null for another word.</returns>
    public static Promotion? Promotion(string word) =>
        word switch
        {
            "auto" => Consensus.Promotion.Auto,
            "manual" => Consensus.Promotion.Manual,
            "never" => Consensus.Promotion.Never,
            _ => null,
        };
}

/// <summary>The body of a node's request to join, or to change its addresses, priority or zone.</summary>
internal sealed record JoinBody(
    string? Id,
    string? Url,
    string? Peer,
    string? Promote,
    int? Priority = null,
    bool? Replica = null,
    string? NodeZone = null,
    bool? Self = null
);

/// <summary>The fields of <c>GET /v1/cluster</c> that identify the responding node.</summary>
internal sealed record NodeViewBody(string? Id, string? Node, IReadOnlyList<NodeViewBody.Entry?>? Members)
{
    /// <returns>Null if the node does not list itself with valid addresses.</returns>
    public Member? ToMember() =>
        Members?.FirstOrDefault(one => one?.Id == Node) is { Id: not null, Url: not null, Peer: not null } own
        && Addresses.ReadUrl(own.Url, out var url) is null
        && Addresses.ReadPeer(own.Peer, out var peer) is null
            ? new Member(own.Id, url, peer)
            : null;

    internal sealed record Entry(string? Id, string? Url, string? Peer);
}

/// <summary>The fields of an error response that a calling node reads.</summary>
internal sealed record ProblemBody(string? Code, string? Detail, bool Retryable);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true
)]
[JsonSerializable(typeof(MembersBody))]
[JsonSerializable(typeof(JoinBody))]
[JsonSerializable(typeof(NodeViewBody))]
[JsonSerializable(typeof(ProblemBody))]
internal sealed partial class MembersJson : JsonSerializerContext;
