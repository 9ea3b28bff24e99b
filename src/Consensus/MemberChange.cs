namespace RaftCluster.Node.Consensus;

public abstract record MemberChange(string Id)
{
    /// <summary>A new member, which begins as a learner.</summary>
    public sealed record Add(Member Member, Promotion Promotion) : MemberChange(Member.Id)
    {
        /// <inheritdoc cref="ConfiguredMember.IsReplica"/>
        public bool IsReplica { get; init; }

        /// <inheritdoc cref="ConfiguredMember.Zone"/>
        public string? Zone { get; init; }

        /// <inheritdoc cref="ConfiguredMember.IsPromotionAssigned"/>
        public bool IsPromotionAssigned { get; init; }

        public ConfiguredMember ToLearner() =>
            new(Member, MemberRole.Learner, IsReplica ? Promotion.Never : Promotion)
            {
                IsReplica = IsReplica,
                Zone = Zone,
                IsPromotionAssigned = IsPromotionAssigned,
            };
    }

    /// <summary>Changes a member's role, promotion, priority or addresses. Null properties stay unchanged.</summary>
    public sealed record Alter(string Id) : MemberChange(Id)
    {
        /// <summary>The base URL of its HTTP API.</summary>
        public Uri? Url { get; init; }

        /// <summary>Where it listens for the other nodes.</summary>
        public PeerAddress? Peer { get; init; }

        public MemberRole? Role { get; init; }

        public Promotion? Promotion { get; init; }

        /// <summary>Whether a demoted voter keeps its promotion, instead of getting the manual one.</summary>
        internal bool KeepsPromotion { get; init; }

        /// <summary>How much it is preferred as the leader.</summary>
        public int? Priority { get; init; }

        /// <summary>The zone that its node was started with; empty for none.</summary>
        public string? Zone { get; init; }

        /// <summary>Whether to move the member even if the cluster loses its quorum by that.</summary>
        public bool IsForced { get; init; }

        /// <summary>Whether the request comes from a node that has started with these addresses.</summary>
        public bool IsAnnouncement { get; init; }

        /// <summary>The process that the leader found for a member at given addresses; null for none.</summary>
        internal IReadOnlyDictionary<Member, ProcessStamp?>? Found { get; init; }

        /// <summary>Whether the member keeps running with another URL, and nothing listens at the new one.</summary>
        internal bool IsUrlDead { get; init; }

        internal Member Moved(Member old) => old with { Url = Url ?? old.Url, Peer = Peer ?? old.Peer };
    }

    /// <summary>Raises the state version. It concerns no single member, so its id is empty.</summary>
    internal sealed record Raise(int StateVersion) : MemberChange("")
    {
        /// <summary>
        /// Whether the cluster is new, and has no write. It then gets the newest version that its running members can
        /// apply, and its <see cref="ClusterConfiguration.Nonce"/>.
        /// </summary>
        public bool IsFirst { get; init; }
    }

    /// <summary>Promotes a learner in the place of a dead voter, which becomes outgoing.</summary>
    internal sealed record Succeed(string Id, string Voter) : MemberChange(Id);

    public sealed record Remove(string Id) : MemberChange(Id)
    {
        /// <summary>
        /// Whether the member counts as dead at once if it does not respond. It then hands no rows over.
        /// </summary>
        public bool IsDead { get; init; }
    }
}

/// <summary>A change that the leader has made to replace a dead member, for the audit log.</summary>
internal sealed record ReplacementStep(string Step, string Member, string? Successor, bool IsCommitted);

public enum MembershipRejection : byte
{
    /// <summary>An earlier change is not committed yet.</summary>
    ChangeInProgress = 1,

    NoSuchMember = 2,

    /// <summary>There is a member of this name with other addresses.</summary>
    MemberExists = 3,

    AddressTaken = 4,

    /// <summary>Too few of the voters after the change are healthy.</summary>
    WouldLoseQuorum = 5,

    /// <summary>A learner that is too far behind can't become a voter.</summary>
    LearnerBehind = 6,

    TooManyMembers = 7,

    /// <summary>The member leads, and no other node can take over now.</summary>
    NobodyToLead = 8,

    /// <summary>Members could not apply the state version: their release is older, or may be.</summary>
    MembersTooOld = 9,

    /// <summary>The member is a read replica, which can't get a vote.</summary>
    IsReplica = 10,
}

public abstract record MembershipResponse
{
    private MembershipResponse() { }

    /// <summary>The change is committed, or was already in effect.</summary>
    public sealed record Done(ConfigurationAt Now, bool Changed) : MembershipResponse
    {
        /// <summary>What may have been lost through the change; null for nothing.</summary>
        public string? Warning { get; init; }
    }

    /// <summary>
    /// Nothing was done: this node does not lead, had to hand over first, or was cancelled before it had confirmed its
    /// leadership and proposed the change.
    /// </summary>
    public sealed record NotLeader : MembershipResponse;

    /// <summary>Rejected: the members are unchanged.</summary>
    /// <param name="Detail">The same in a sentence.</param>
    public sealed record Rejected(MembershipRejection Reason, string Detail) : MembershipResponse
    {
        /// <summary>Whether the removal may have set the member's weight to 0, so that its partitions move.</summary>
        public bool HasBegun { get; init; }
    }

    /// <summary>The outcome is unknown: the entry is in some logs, and may or may not be committed later.</summary>
    public sealed record Unknown(string Why) : MembershipResponse;
}
