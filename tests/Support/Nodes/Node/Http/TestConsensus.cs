using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// Agreement as a test wants it: the leader applies at once and passes its entries to the followers that are not cut
/// off. What it answers can be scripted.
/// </summary>
internal sealed partial class TestConsensus(
    Member self,
    ImmutableArray<Member> members,
    IStateMachine store,
    TimeProvider time
) : IConsensus
{
    private readonly Lock _applying = new();
    private readonly Member _self = self;
    private readonly List<(long Term, byte[] Entry)> _log = [];
    private LeadershipInfo _leadership = new(Role.Follower, null, 1);

    /// <summary>Is raised after each applied entry, installed snapshot and change of the leader.</summary>
    public ChangeSignal Changed { get; } = new();

    /// <summary>The followers of this node when it leads, and its leader when it does not.</summary>
    public List<TestConsensus> Peers { get; } = [];

    /// <inheritdoc/>
    public ulong HistoryId { get; set; }

    /// <inheritdoc/>
    public bool IsSlow { get; set; }

    /// <summary>Whether the others are out of reach.</summary>
    public bool IsCutOff { get; set; }

    /// <summary>Happens when this node asks for a read index.</summary>
    public Action? BeforeReadIndex { get; set; }

    /// <summary>Answers proposals instead of this leader. A null answer leaves the proposal to the leader.</summary>
    public Func<ReadOnlyMemory<byte>, Proposal?>? Answer { get; set; }

    /// <summary>Happens between what a node decides to propose and its place in the log.</summary>
    public Func<Task>? BeforeProposal { get; set; }

    /// <summary>Is shown each transaction that is proposed.</summary>
    public Action<ReadOnlyMemory<byte>>? Proposing { get; set; }

    /// <summary>
    /// Whether the checkpoints of leases count in <see cref="Proposed"/> and reach the hooks of proposals. By default
    /// they don't, because they come at any time while a lease exists.
    /// </summary>
    public bool ShowsCheckpoints { get; init; }

    /// <summary>Whether a durable-everywhere write gets there.</summary>
    public bool EveryVoterHasIt { get; set; } = true;

    /// <summary>Members that were not there in the beginning.</summary>
    public List<Member> Joined { get; } = [];

    /// <summary>The voters whose disks are low, too many of them.</summary>
    public IReadOnlyList<MemberStatus> VotersLowOnSpace { get; set; } = [];

    /// <summary>Judges each proposal as an entry of its own; null when the disk is not watched.</summary>
    public DiskAdmission? Room { get; set; }

    /// <summary>Stands in for the room on the disks.</summary>
    public long? MaxCost { get; set; }

    public long CostLimit => MaxCost ?? Room?.MaxCost ?? long.MaxValue;

    public TimeProvider Clock { get; set; } = TimeProvider.System;

    public int Proposed { get; private set; }

    public int Confirmed { get; private set; }

    public bool Resigned { get; private set; }

    public LeadershipInfo Leadership
    {
        get => _leadership;
        set
        {
            // In Raft, the next leader has every entry that was applied anywhere. Here the leader applies an entry
            // first, so it steps down only after it has passed that entry on.
            lock (_applying)
            {
                _leadership = value;
            }

            Changed.Raise();
        }
    }

    /// <summary>What it says of itself to who measures.</summary>
    public ConsensusFigures Figures { get; set; } = ConsensusFigures.None;

    /// <summary>Changes how the cluster looks.</summary>
    public Func<ConsensusStatus, ConsensusStatus> Shown { get; set; } = status => status;

    public ConsensusStatus Status => Shown(Seen);

    public int StateVersion { get; set; } = EntryCodec.Format;

    /// <summary>How often <see cref="FloorProblem"/> has reported one.</summary>
    public int FloorChecks { get; private set; }

    public string? FloorProblem
    {
        get
        {
            if (StateVersion is >= EntryFormats.Floor)
            {
                return null;
            }

            FloorChecks++;
            return ExclusionMessages.BelowFloor(StateVersion);
        }
    }

    /// <summary>Whether it survives corrupt rows, as a cluster's only voter does.</summary>
    public bool ContainsCorruption { get; set; }

    public bool TryContain(StorageException failed) => ContainsCorruption;

    public bool IsReadOnly { get; set; }

    public bool IsExpiryBlocked { get; private set; }

    public void ReportMissedExpiry() => IsExpiryBlocked = IsReadOnly;

    public ulong? SessionNonce { get; set; } = 0;

    /// <summary>
    /// Whether this follower has the leader propose plain writes, instead of sending it their requests.
    /// </summary>
    public bool ForwardsProposals { get; set; }

    public async ValueTask<Proposal[]?> ProposeToAsync(
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        TimeSpan wait,
        long authorizedAt,
        CancellationToken cancellation,
        ProposalOrigin? origin = null
    ) =>
        ForwardsProposals && authorizedAt >= Peers[0].AccessIndex
            ? [await Peers[0].ProposeAsync(transactions.Single(), Durability.Quorum, cancellation, origin: origin)]
            : null;

    /// <summary>Finds forwarded writes in this node's log; null if it does not look for them.</summary>
    public AttemptTracker? Attempts { get; set; }

    /// <summary>Happens between a commit and its response.</summary>
    public Func<Task>? AfterProposal { get; set; }

    public TimeSpan? ClockLead { get; set; }

    public TimeSpan? ClockLeadOf(string node) => ClockLead;

    public IAttemptWatch? WatchAttempt(long term, TimeSpan? timeLeft, int firstPart, int parts) =>
        Attempts?.Begin(term, timeLeft, firstPart, parts);

    private long AccessIndex => store.AccessIndex;

    private ConsensusStatus Seen =>
        new(
            _self,
            Leadership.Role,
            Leadership.Leader,
            Leadership.Term,
            _log.Count,
            _log.Count,
            store.Applied.Index,
            [
                .. members
                    .Concat(Joined)
                    .Select(member => new MemberStatus(
                        new ConfiguredMember(member, MemberRole.Voter, Promotion.Auto),
                        member == _self ? store.Applied.Index : null,
                        null
                    )),
            ]
        )
        {
            IsDrained = IsDrained,
            StateVersion = StateVersion,
        };

    public long LedTerm => Leadership is { Role: Role.Leader, Term: var term } ? term : 0;

    public void Lead() => Leadership = new LeadershipInfo(Role.Leader, _self, Leadership.Term + 1);

    public void Follow(TestConsensus leader, Member member)
    {
        Peers.Add(leader);
        leader.Peers.Add(this);
        Leadership = new LeadershipInfo(Role.Follower, member, leader.Leadership.Term);
    }

    public void LoseLeader() => Leadership = new LeadershipInfo(Role.Follower, null, Leadership.Term);

    /// <summary>Joins again and applies what was missed.</summary>
    public void Reconnect()
    {
        IsCutOff = false;
        foreach (var leader in Peers.Where(peer => peer.Leadership.Role == Role.Leader))
        {
            lock (leader._applying)
            {
                leader.Pass(this);
            }
        }
    }

    /// <summary>What is held is done at once: nothing here shares an entry.</summary>
    public void ProposeDeferred() { }

    public async ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    )
    {
        if (!deferred)
        {
            await Task.Yield();
        }

        Proposing?.Invoke(transaction);
        if (BeforeProposal is { } happens)
        {
            await happens();
        }

        if (Answer?.Invoke(transaction) is { } answer)
        {
            return answer;
        }

        Proposal proposal;
        lock (_applying)
        {
            if (Leadership.Role != Role.Leader)
            {
                return new Proposal.NotLeader();
            }

            proposal = Commit(transaction, durability, origin, isCounted: true);
        }

        await (AfterProposal?.Invoke() ?? Task.CompletedTask);
        return proposal;
    }

    public async ValueTask<bool> TryCommitAheadAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation)
    {
        if (ShowsCheckpoints)
        {
            return await ProposeAsync(transaction, Durability.Quorum, cancellation) is Proposal.Done;
        }

        await Task.Yield();
        lock (_applying)
        {
            return Leadership.Role == Role.Leader
                && Commit(transaction, Durability.Quorum, origin: null, isCounted: false) is Proposal.Done;
        }
    }

    private Proposal Commit(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        ProposalOrigin? origin,
        bool isCounted
    )
    {
        var needed = EntryCodec.FormatOf(transaction.Span);
        if (needed > Math.Max(EntryFormats.Floor, StateVersion))
        {
            return new Proposal.TooNew(needed, StateVersion);
        }

        var pending = new PendingProposal(transaction, durability) { WorstCost = EntryCost.Unbounded };
        if (Room?.Admit([pending], isApplied: true) > 0 && pending.Rejection is { } refusal)
        {
            return refusal;
        }

        Proposed += isCounted ? 1 : 0;
        var entry = Compose([transaction], origin is null ? [] : [new AttemptTag(0, origin.Attempt, origin.Part)]);
        var index = _log.Count + 1;
        var outcome = Apply(index, Leadership.Term, entry)[0];
        foreach (var follower in Peers.Where(peer => !peer.IsCutOff))
        {
            Pass(follower);
        }

        return durability == Durability.Leader
            ? new Proposal.Accepted(index, Leadership.Term)
            : new Proposal.Done(outcome, index, Leadership.Term, durability != Durability.All || EveryVoterHasIt);
    }

    /// <summary>Commits one entry of these transactions.</summary>
    public void Do(params ReadOnlySpan<Command> commands)
    {
        lock (_applying)
        {
            ReadOnlyMemory<byte>[] transactions = new ReadOnlyMemory<byte>[commands.Length];
            for (var at = 0; at < commands.Length; at++)
            {
                transactions[at] = EntryCodec.EncodeTransaction(commands[at]);
            }

            Apply(_log.Count + 1, Leadership.Term, Compose(transactions));
            foreach (var follower in Peers.Where(peer => !peer.IsCutOff))
            {
                Pass(follower);
            }
        }
    }

    /// <summary>The least format of its entries, which in a real cluster is the state version.</summary>
    public int EntryFormat { get; set; } = EntryCodec.Format;

    /// <summary>The log so far, as a snapshot of the disk has it.</summary>
    public (long Term, byte[] Entry)[] CopyLog()
    {
        lock (_applying)
        {
            return [.. _log];
        }
    }

    /// <summary>Starts an empty node on a copy of a log, with timelines.</summary>
    public void StartOn((long Term, byte[] Entry)[] log)
    {
        foreach (var (term, entry) in log)
        {
            Apply(_log.Count + 1, term, entry);
            Leadership = Leadership with { Term = term };
        }
    }

    /// <summary>A snapshot is installed.</summary>
    public void SwitchTo(string folder)
    {
        lock (_applying)
        {
            store.SwitchTo(folder);
            Changed.Raise();
        }
    }

    public async ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation)
    {
        BeforeReadIndex?.Invoke();
        var begunAt = time.GetTimestamp();
        while (true)
        {
            var moved = Changed.Next;
            var leader =
                Leadership.Role == Role.Leader ? this : Peers.Find(peer => peer.Leadership.Role == Role.Leader);
            if (!IsCutOff && leader is { IsCutOff: false })
            {
                Confirmed++;
                return new ReadIndex(leader._log.Count, begunAt);
            }

            try
            {
                await moved.WaitAsync(cancellation);
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }

    public ValueTask WaitForAppliedAsync(long index, CancellationToken cancellation) =>
        WaitAsync(() => store.Applied.Index >= index, cancellation);

    /// <summary>Happens when a reader starts to wait for a revision.</summary>
    public Action? BeforeRevisionWait { get; set; }

    public ValueTask WaitForRevisionAsync(long revision, CancellationToken cancellation)
    {
        BeforeRevisionWait?.Invoke();
        return WaitAsync(() => store.Applied.Revision >= revision, cancellation);
    }

    public async ValueTask<Member> WaitForLeaderAsync(CancellationToken cancellation)
    {
        await WaitAsync(() => Leadership.Leader is not null, cancellation);
        return Leadership.Leader!;
    }

    /// <summary>What a change of the membership is answered with; each asked for is noted.</summary>
    public Func<MemberChange, MembershipResponse>? AnswerToChange { get; set; }

    public ValueTask<MembershipResponse> ChangeMembersAsync(MemberChange change, CancellationToken cancellation) =>
        ValueTask.FromResult(AnswerToChange?.Invoke(change) ?? new MembershipResponse.NotLeader());

    public async ValueTask<long> WaitForLedTermAsync(long known, CancellationToken cancellation)
    {
        await WaitAsync(() => LedTerm != known, cancellation);
        return LedTerm;
    }

    /// <summary>Stands for the news that another member leads.</summary>
    public CancellationToken Replaced { get; set; }

    public CancellationToken WhenReplaced(Member leader) => leader == Leadership.Leader ? Replaced : new(true);

    public ValueTask ResignAsync(CancellationToken cancellation)
    {
        Resigned = true;
        return default;
    }

    /// <summary>Gives each entry its time, in microseconds since 1970.</summary>
    public Func<long> EntryTime { get; set; } = () => 1;

    /// <summary>The time by which rows are overdue. It stands still, so only the leader's timers end leases.</summary>
    public long UnixNow { get; set; }

    /// <summary>Reads while no entry is being applied, so the store's listeners know all that it sees.</summary>
    public T BetweenEntries<T>(Func<T> read)
    {
        lock (_applying)
        {
            return read();
        }
    }

    /// <summary>Applies transactions as one entry.</summary>
    public void Apply(params ReadOnlySpan<ReadOnlyMemory<byte>> transactions)
    {
        lock (_applying)
        {
            Apply(_log.Count + 1, Leadership.Term, Compose(transactions));
        }
    }

    private async ValueTask WaitAsync(Func<bool> reached, CancellationToken cancellation)
    {
        while (true)
        {
            var moved = Changed.Next;
            if (reached())
            {
                return;
            }

            await moved.WaitAsync(cancellation);
        }
    }

    private IReadOnlyList<Outcome> Apply(long index, long term, byte[] entry)
    {
        _log.Add((term, entry));
        var outcomes = store.Apply(index, term, entry);
        Attempts?.OnApplied(new LogEntry(index, term, LogEntryKind.Command, entry), outcomes);
        Changed.Raise();
        return outcomes;
    }

    private byte[] Compose(ReadOnlySpan<ReadOnlyMemory<byte>> transactions, AttemptTag[]? tags = null) =>
        EntryCodec.ComposeEntryForVersion(EntryFormat, RequestId.From(Guid.NewGuid()), EntryTime(), transactions, tags);

    private void Pass(TestConsensus follower)
    {
        while (follower._log.Count < _log.Count)
        {
            var (term, entry) = _log[follower._log.Count];
            follower.Apply(follower._log.Count + 1, term, entry);
        }
    }
}
