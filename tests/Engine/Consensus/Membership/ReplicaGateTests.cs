using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>When a member must hand its rows over, and when it counts as dead.</summary>
public sealed class ReplicaGateTests
{
    private static readonly MembershipRules _rules = new(contactTimeout: TimeSpan.FromSeconds(1), maxLag: 100);
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);
    private static readonly MemberChange.Remove _removal = new("n2");

    private static readonly ClusterConfiguration _members = ClusterConfiguration
        .Initial([TestCluster.NewMember("n1")])
        .With(new ConfiguredMember(TestCluster.NewMember("n2"), MemberRole.Learner, Promotion.Never));

    private readonly HeldRows _rows = new();

    private ReplicaGate _gate;
    private bool _listens;
    private string? _warning;

    public ReplicaGateTests() =>
        _gate = new ReplicaGate(_rules, TimeProvider.System)
        {
            Handler = _rows,
            IsListening = _ => Task.FromResult(_listens),
        };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Young_leader_takes_no_member_for_dead()
    {
        var refused = await AskAsync(_removal, lastContact: null, ledFor: TimeSpan.FromSeconds(1));

        Assert.Equal(MembershipRejection.ChangeInProgress, refused!.Reason);
        Assert.StartsWith("n2 does not respond", refused.Detail, StringComparison.Ordinal);
        Assert.Null(await AskAsync(_removal, lastContact: null, ledFor: _hour));
    }

    [Fact]
    public async Task Strict_removal_gives_up_an_unreachable_member_only_on_request()
    {
        var strict = new MembershipRules(contactTimeout: TimeSpan.FromSeconds(1), maxLag: 100) { StrictRemoval = true };
        _gate = new ReplicaGate(strict, TimeProvider.System) { Handler = _rows, IsListening = _gate.IsListening };

        var refused = await AskAsync(_removal, lastContact: _hour, ledFor: _hour);

        Assert.Contains("--strict-removal", refused!.Detail, StringComparison.Ordinal);
        Assert.Null(await AskAsync(_removal with { IsDead = true }, lastContact: _hour, ledFor: _hour));
    }

    [Fact]
    public async Task Short_silence_is_no_death()
    {
        Assert.NotNull(await AskAsync(_removal, TimeSpan.FromSeconds(3), _hour));
        Assert.Null(await AskAsync(_removal, TimeSpan.FromSeconds(5), _hour));
    }

    [Fact]
    public async Task Paused_member_is_given_up_only_on_request_and_with_a_warning()
    {
        _listens = true;

        var refused = await AskAsync(_removal, lastContact: _hour, ledFor: _hour);

        Assert.Contains("raftctl member remove n2 --dead", refused!.Detail, StringComparison.Ordinal);
        Assert.Null(await AskAsync(_removal with { IsDead = true }, lastContact: _hour, ledFor: _hour));
        Assert.Contains("without transferring its rows", _warning, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Member_that_began_to_leave_is_given_up_only_on_request(bool underAnotherLeader)
    {
        _rows.HasBegunToLeave = underAnotherLeader;
        if (!underAnotherLeader)
        {
            Assert.NotNull(await AskAsync(_removal, lastContact: TimeSpan.FromTicks(-1), _hour));
        }

        var refused = await AskAsync(_removal, lastContact: _hour, ledFor: _hour);

        Assert.Contains("raftctl member remove n2 --dead", refused!.Detail, StringComparison.Ordinal);
        Assert.Null(await AskAsync(_removal with { IsDead = true }, lastContact: _hour, ledFor: _hour));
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
        foreach (var id in (string[])["n1", "n2"])
        {
            await cluster.StartAsync(id);
            cluster[id].ReplicaNodes.ReplicaHandler = _rows;
        }

        await cluster.ChangeAsync(new MemberChange.Remove("n3"), cancellation);

        var losses = log.Lines.FindAll(line => line.EndsWith("are lost", StringComparison.Ordinal));
        Assert.StartsWith("if n3 is removed", losses[0], StringComparison.Ordinal);
        Assert.StartsWith("n3 did not respond, and was removed", losses[^1], StringComparison.Ordinal);
    }

    /// <summary>Asks with no time to wait, as the view never changes.</summary>
    private async Task<MembershipResponse.Rejected?> AskAsync(
        MemberChange change,
        TimeSpan? lastContact,
        TimeSpan ledFor
    )
    {
        var view = new MembershipView(_members, true, "n1", _ => new MemberHealth(lastContact, 0)) { LedFor = ledFor };
        var verdict = await _gate.WaitUntilReadyAsync(
            change,
            _members.Without("n2"),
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
            default;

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
