using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus;

public enum MemberRole : byte
{
    Voter = 1,

    /// <summary>It replicates the log and has no vote.</summary>
    Learner = 2,
}

public enum Promotion : byte
{
    /// <summary>Automatically, when it has been close behind the leader for a while.</summary>
    Auto = 1,

    /// <summary>On request.</summary>
    Manual = 2,

    /// <summary>Not at all.</summary>
    Never = 3,
}

/// <summary>A member as the cluster's configuration has it.</summary>
/// <param name="Promotion">How it becomes a voter. Voters have this too, in case they are demoted to learners.</param>
public sealed record ConfiguredMember(Member Member, MemberRole Role, Promotion Promotion)
{
    public const int DefaultPriority = 100;

    /// <summary>The highest priority. The lowest is 0.</summary>
    public const int MaxPriority = 1000;

    /// <summary>The priority that was set for it; null if none was, so that its node may set its initial one.</summary>
    public int? AssignedPriority { get; init; }

    /// <summary>How much it is preferred as the leader.</summary>
    public int Priority => AssignedPriority ?? DefaultPriority;

    /// <summary>
    /// Whether an operator has stated that this learner gets a vote, so that its node's option can't overrule that.
    /// </summary>
    public bool IsPromotionAssigned { get; init; }

    /// <summary>
    /// Whether this learner is not a spare, although its node's option still decides on its promotion. Only stored
    /// configurations have that.
    /// </summary>
    internal bool IsVoteExpected { get; init; }

    /// <summary>
    /// Whether it is a read replica: a learner that never votes and has no data of its own, so it may vanish at any
    /// time. This never changes while it is a member.
    /// </summary>
    public bool IsReplica { get; init; }

    /// <summary>Whether it is a voter whose successor already votes, so that it is about to lose its vote.</summary>
    public bool IsOutgoing { get; init; }

    /// <summary>The zone that its node was started with. Nodes announce it for read replicas and for spares.</summary>
    public string? Zone { get; init; }

    public string Id => Member.Id;

    public bool IsVoter => Role == MemberRole.Voter;
}

/// <summary>
/// The members of the cluster with their roles, and the state version. Immutable; the members are ordered by id, and
/// their ids and addresses are unique.
/// </summary>
public sealed class ClusterConfiguration : IEquatable<ClusterConfiguration>
{
    public const int MaximumMembers = 64;

    /// <summary>The bit of a <see cref="Nonce"/> that stands for <see cref="NoncePrecedesWrites"/>.</summary>
    internal const ulong PrecedesWritesBit = 1;

    /// <summary>A configuration of these members.</summary>
    /// <param name="stateVersion">The newest entry format that may be proposed; 0 if it was never set.</param>
    public ClusterConfiguration(IEnumerable<ConfiguredMember> members, int stateVersion = 0)
    {
        Members = [.. members.OrderBy(member => member.Id, StringComparer.Ordinal)];
        StateVersion = stateVersion;
        Majority = (Voters.Count() / 2) + 1;
    }

    public ImmutableArray<ConfiguredMember> Members { get; }

    /// <summary>
    /// The newest entry format that may be proposed. It is never lowered. 0 and 1 mean that it was never raised,
    /// and stand for <see cref="ConsensusOptions.FirstVersion"/>.
    /// </summary>
    public int StateVersion { get; }

    /// <summary>
    /// A random number that tells this cluster from one that was recreated with the same name and members, and so has
    /// the same cluster id. A new cluster draws it with its first state version, and it never changes. It is 0 in a
    /// cluster that had data before it drew one, and after a restore or a recovery, which draw a new cluster id instead.
    /// </summary>
    public ulong Nonce { get; init; }

    /// <summary>
    /// Whether the <see cref="Nonce"/> was logged before the cluster's first write. Only then do session tokens
    /// include it.
    /// </summary>
    public bool NoncePrecedesWrites => (Nonce & PrecedesWritesBit) != 0;

    public IEnumerable<ConfiguredMember> Voters => Members.Where(member => member.IsVoter);

    public int Majority { get; }

    /// <summary>The configuration in which a cluster begins: all members are voters.</summary>
    public static ClusterConfiguration Initial(IEnumerable<Member> members) =>
        new(members.Select(member => new ConfiguredMember(member, MemberRole.Voter, Promotion.Auto)));

    /// <summary>A member by its name; null when there is none.</summary>
    public ConfiguredMember? Find(string id)
    {
        foreach (var member in Members)
        {
            if (member.Id == id)
            {
                return member;
            }
        }

        return null;
    }

    /// <summary>This configuration with a member added, or replacing the one with the same name.</summary>
    public ClusterConfiguration With(ConfiguredMember member) =>
        new(Members.Where(other => other.Id != member.Id).Append(member), StateVersion) { Nonce = Nonce };

    public ClusterConfiguration Without(string id) =>
        new(Members.Where(member => member.Id != id), StateVersion) { Nonce = Nonce };

    public ClusterConfiguration WithStateVersion(int stateVersion) => new(Members, stateVersion) { Nonce = Nonce };

    /// <summary>
    /// The <see cref="IClusterStatus.HistoryId"/> of a cluster with this configuration. It changes with a restore or a
    /// recovery (a new cluster id), and when the cluster is recreated (a new nonce).
    /// </summary>
    public ulong HistoryIdIn(ulong clusterId) => clusterId ^ Nonce;

    public bool Equals(ClusterConfiguration? other) =>
        other is not null
        && StateVersion == other.StateVersion
        && Nonce == other.Nonce
        && Members.SequenceEqual(other.Members);

    public override bool Equals(object? obj) => Equals(obj as ClusterConfiguration);

    public override int GetHashCode() => Members.Aggregate(StateVersion, HashCode.Combine);

    public override string ToString() =>
        string.Join(", ", Members.Select(member => member.IsVoter ? member.Id : $"{member.Id} (learner)"));
}

/// <summary>A configuration and the entry that made it.</summary>
/// <param name="Index">The entry's index; 0 for the configuration in which the cluster began.</param>
/// <param name="Term">The entry's term; 0 for that one.</param>
public sealed record ConfigurationAt(long Index, long Term, ClusterConfiguration Configuration)
{
    public static ConfigurationAt Initial(IEnumerable<Member> members) =>
        new(Index: 0, Term: 0, ClusterConfiguration.Initial(members));
}
