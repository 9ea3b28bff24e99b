using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>The cluster's membership: <c>/v1/members</c>.</summary>
public sealed record MembershipInfo
{
    /// <summary>The cluster's name.</summary>
    public string? Cluster { get; init; }

    /// <summary>The index of the log entry that established this membership; 0 for the initial membership.</summary>
    public long Index { get; init; }

    /// <summary>Whether that entry is committed.</summary>
    public bool Committed { get; init; }

    /// <summary>The cluster's state version: the newest format of log entries that it may use.</summary>
    public int StateVersion { get; init; }

    /// <summary>
    /// After the removal of a member that could not hand its rows of tables without a leader to the others: which
    /// writes may be lost. Otherwise null.
    /// </summary>
    public string? Warning { get; init; }

    /// <summary>All members, by id.</summary>
    public IReadOnlyList<ListedMember> Members
    {
        get => field ?? []; // Deserializing JSON that lacks this member leaves the field null.
        init;
    }
}

/// <summary>A member, as the leader sees it.</summary>
public sealed record ListedMember
{
    /// <summary>Its name.</summary>
    public required string Id { get; init; }

    /// <summary><c>voter</c> or <c>learner</c>.</summary>
    public string? Role { get; init; }

    /// <summary>How the member is promoted to a voter: <c>auto</c>, <c>manual</c> or <c>never</c>.</summary>
    public string? Promote { get; init; }

    /// <summary>Whether it is a read replica: a learner that never votes, and is removed when it stops.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Replica { get; init; }

    /// <summary>
    /// How much it is preferred as the leader, from 0 to 1000; null if the cluster has no priorities.
    /// </summary>
    public int? Priority { get; init; }

    /// <summary>The base URL of its HTTP API.</summary>
    public Uri? Url { get; init; }

    /// <summary>The address on which the member listens for other nodes.</summary>
    public string? Peer { get; init; }

    /// <summary>The last entry known to be on its disk.</summary>
    public long? MatchIndex { get; init; }

    /// <summary>How many entries it lacks.</summary>
    public long? Lag { get; init; }

    /// <summary>
    /// Whether it needs no snapshot, and lacks so little of the log that commits would not wait for it; null if the
    /// leader does not say.
    /// </summary>
    public bool? CaughtUp { get; init; }

    /// <summary>The milliseconds since the member last responded to the leader; null if it never has.</summary>
    public double? LastContactMs { get; init; }

    /// <summary>
    /// The member's zone, such as its rack. A placed table, which stores each row on only some members, spreads a row's
    /// replicas over zones. Null until such a table exists or an operator sets the zone.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>Its share of the partitions of placed tables; null as <see cref="Zone"/> is.</summary>
    public int? Weight { get; init; }
}

/// <summary>A node that is to become a member.</summary>
/// <param name="Id">Its name: 1 to 64 letters, digits, <c>-</c>, <c>_</c> or <c>.</c>.</param>
/// <param name="Url">The base URL of its HTTP API, as <c>http://10.0.0.4:8001</c>.</param>
/// <param name="Peer">Where it listens for the other nodes, as <c>10.0.0.4:7001</c>.</param>
/// <param name="Promote">
/// How it gets a vote: <c>auto</c> when it has caught up (the default), <c>manual</c>, or <c>never</c>.
/// </param>
public sealed record NewMember(string Id, string Url, string Peer, string? Promote = null);

/// <summary>A change to a member. Properties that are null stay unchanged.</summary>
public sealed record MemberChange
{
    /// <summary>The base URL of its HTTP API.</summary>
    public string? Url { get; init; }

    /// <summary>The address on which the member listens for other nodes.</summary>
    public string? Peer { get; init; }

    /// <summary>
    /// Changes the addresses even if the cluster loses its quorum until the member responds at the new ones.
    /// </summary>
    public bool? Force { get; init; }

    /// <summary><c>voter</c> or <c>learner</c>.</summary>
    public string? Role { get; init; }

    /// <summary>How the member is promoted to a voter: <c>auto</c>, <c>manual</c> or <c>never</c>.</summary>
    public string? Promote { get; init; }

    /// <summary>From 0 to 1000, by default 100. The healthy voter with the highest priority leads.</summary>
    public int? Priority { get; init; }

    /// <summary>
    /// The member's zone, such as its rack. A placed table, which stores each row on only some members, spreads a row's
    /// replicas over zones. Zone and weight can't be changed together with other properties.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>Its share of the partitions of placed tables, from 0 to 10,000; 0 holds nothing.</summary>
    public int? Weight { get; init; }
}
