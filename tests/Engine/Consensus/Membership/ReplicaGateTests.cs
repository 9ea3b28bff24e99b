using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>When a member must hand its rows over, and when it counts as dead.</summary>
public sealed class ReplicaGateTests
{
    private static readonly MembershipRules _rules = new(contactTimeout: TimeSpan.FromSeconds(1));
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);
    private static readonly MemberChange.Remove _removal = new("n2");

    private static readonly ClusterConfiguration _members = ClusterConfiguration
        .Initial([TestCluster.NewMember("n1")])
        .With(new ConfiguredMember(TestCluster.NewMember("n2"), MemberRole.Learner, Promotion.Never));

    private readonly HeldRows _rows = new();

    private readonly ReplicaGate _gate;
    private string? _warning;

    public ReplicaGateTests() => _gate = new ReplicaGate(_rules, TimeProvider.System) { Handler = _rows };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(null, 1, false)]
    [InlineData(3, 3600, false)]
    [InlineData(null, 3600, true)]
    [InlineData(5, 3600, true)]
    public async Task Promotion_or_demotion_takes_only_a_long_silence_for_death(int? silent, int ledFor, bool isDead)
    {
        _rows.HoldsVotes = true;
        var promotion = new MemberChange.Alter("n2") { Role = MemberRole.Voter };
        var next = _members.With(_members.Find("n2")! with { Role = MemberRole.Voter });
        TimeSpan? lastContact = silent is { } seconds ? TimeSpan.FromSeconds(seconds) : null;

        var refused = await AskAsync(promotion, lastContact, TimeSpan.FromSeconds(ledFor), next);

        Assert.Equal(isDead, refused is null);
        Assert.Null(_warning);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Unreachable_member_is_given_up_only_on_request(bool hasBegunToLeave)
    {
        _rows.HasBegunToLeave = hasBegunToLeave;

        var refused = await AskAsync(_removal, lastContact: _hour, ledFor: _hour);

        Assert.Contains("raftctl member remove n2 --dead", refused!.Detail, StringComparison.Ordinal);
        Assert.Null(await AskAsync(_removal with { IsDead = true }, lastContact: _hour, ledFor: _hour));
        Assert.Contains("without transferring its rows", _warning, StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Placeholder_that_never_ran_is_removed_without_a_declaration()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        cluster["n1"].ReplicaNodes.ReplicaHandler = _rows;
        var address = TestCluster.NewMember("n2");
        var placeholder = address with { Id = UnstartedMember.NameOf(address.Peer) };
        await cluster.ChangeAsync(new MemberChange.Add(placeholder, Promotion.Manual), Token);

        var removed = await cluster.ChangeAsync(new MemberChange.Remove(placeholder.Id), Token);

        Assert.Null(removed.Configuration.Find(placeholder.Id));
    }

    [Fact]
    public async Task Member_that_responds_hands_over_even_if_it_is_called_dead() =>
        Assert.Equal("it has rows", (await AskAsync(_removal with { IsDead = true }, TimeSpan.Zero, _hour))!.Detail);

    [Fact]
    public async Task Node_joins_while_a_removal_waits_for_the_rows()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await cluster.JoinAsync("n2", Promotion.Never, Token);
        var delivered = new TaskCompletionSource<RemovalWait?>(TaskCreationOptions.RunContinuationsAsynchronously);
        var rows = new HeldRows { Verdict = delivered.Task };
        cluster["n1"].ReplicaNodes.ReplicaHandler = rows;
        var removing = cluster["n1"].ChangeMembersAsync(_removal, Token).AsTask();
        await rows.Asked.Task.WaitAsync(Token);

        var joined = await cluster["n1"]
            .ChangeMembersAsync(new MemberChange.Add(TestCluster.NewMember("n3"), Promotion.Never), Token);
        delivered.SetResult(null);

        Assert.IsType<MembershipResponse.Done>(joined);
        Assert.Equal(
            MembershipRejection.ChangeInProgress,
            Assert.IsType<MembershipResponse.Rejected>(await removing).Reason
        );
        Assert.Equal("n1, n3 (learner)", (await cluster.ChangeAsync(_removal, Token)).Configuration.ToString());
    }

    [Fact]
    public async Task Removal_that_would_lose_the_quorum_is_cancelled()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var leader = await cluster.LeaderAsync(Token);
        _rows.HasBegunToLeave = true;
        leader.ReplicaNodes.ReplicaHandler = _rows;

        await Eventually.HoldsAsync(
            "the removal is rejected",
            async () =>
                await leader.ChangeMembersAsync(new MemberChange.Remove("n1"), Token)
                    is MembershipResponse.Rejected { Reason: MembershipRejection.WouldLoseQuorum }
        );

        Assert.False(_rows.HasBegunToLeave);
    }

    [Theory]
    [InlineData(WeightRestoration.Committed, "weight again", true)]
    [InlineData(WeightRestoration.Failed, "retry", false)]
    [InlineData(WeightRestoration.NotRecorded, "member set n2 --weight", true)]
    public async Task Rejection_is_final_unless_restoring_the_weight_fails(object restores, string note, bool isFinal)
    {
        (_rows.HasBegunToLeave, _rows.RestoresWeight) = (true, (WeightRestoration)restores);
        var view = new MembershipView(_members, true, "n1", _ => new MemberHealth(_hour, 0));

        var rejection = await _gate.AbandonRemovalAsync("n2", new(MembershipRejection.WouldLoseQuorum, "no"), view);

        Assert.True(_rows.HasBegunToLeave);
        Assert.Equal(isFinal, rejection.Reason == MembershipRejection.WouldLoseQuorum);
        Assert.Contains(note, rejection.Detail, StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Removal_of_a_dead_member_warns_before_and_after_its_commit()
    {
        var (log, cancellation) = (new LogLines(), TestContext.Current.CancellationToken);
        await using var cluster = TestCluster.Make(3);
        cluster.Logging = log.Factory;
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id);
            cluster[member.Id].ReplicaNodes.ReplicaHandler = _rows;
        }

        await cluster.CountAsync();
        await cluster.StopAsync("n3");

        await cluster.ChangeAsync(new MemberChange.Remove("n3") { IsDead = true }, cancellation);

        var losses = log.Lines.FindAll(line => line.EndsWith("are lost", StringComparison.Ordinal));
        Assert.StartsWith("if n3 is removed", losses[0], StringComparison.Ordinal);
        Assert.StartsWith("n3 did not respond, and was removed", losses[^1], StringComparison.Ordinal);
    }

    /// <summary>Asks with no time to wait, as the view never changes.</summary>
    private async Task<MembershipResponse.Rejected?> AskAsync(
        MemberChange change,
        TimeSpan? lastContact,
        TimeSpan ledFor,
        ClusterConfiguration? next = null
    )
    {
        var view = new MembershipView(_members, true, "n1", _ => new MemberHealth(lastContact, 0)) { LedFor = ledFor };
        var verdict = await _gate.WaitUntilReadyAsync(
            change,
            next ?? _members.Without("n2"),
            () => view,
            new CancellationToken(true)
        );
        _warning = verdict.Warning;
        return verdict.Rejection;
    }

    /// <summary>Replicas of which a living member has yet to hand some over.</summary>
    private sealed class HeldRows : IReplicaHandler
    {
        public bool HasBegunToLeave { get; set; }

        public WeightRestoration RestoresWeight { get; set; } = WeightRestoration.Committed;

        public bool HoldsVotes { get; set; }

        public bool HasTables => true;

        public Task<RemovalWait?> Verdict { get; init; } = Task.FromResult<RemovalWait?>(new("it has rows", false));

        public TaskCompletionSource Asked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<WeightRestoration> CancelLeavingAsync(string node, bool isAlive, CancellationToken cancellation)
        {
            HasBegunToLeave = !isAlive;
            return Task.FromResult(RestoresWeight);
        }

        public bool IsLeaving(string node) => HasBegunToLeave;

        public ValueTask<byte[]> RespondAsync(
            PeerChannel channel,
            ReadOnlyMemory<byte> body,
            CancellationToken token
        ) => throw new NotSupportedException();

        public string? TableThatNeeds(string node, IReadOnlyList<string> unreachable) => null;

        public ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation) =>
            new(isAlive && HoldsVotes ? "it has rows" : null);

        public ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation) => default;

        public async ValueTask<RemovalWait?> PrepareLeavingAsync(
            string node,
            bool isAlive,
            CancellationToken cancellation
        )
        {
            Asked.TrySetResult();
            return isAlive ? await Verdict : null;
        }
    }
}
