using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>What makes it safe to send a request again whose outcome is unknown.</summary>
internal enum RetrySafety
{
    /// <summary>Only its idempotency key, if it has one.</summary>
    OwnKey,

    /// <summary>It is a batch whose items all have idempotency keys. Only its client retries it.</summary>
    KeysOfItems,

    /// <summary>Running it twice does no harm. Such a request ends when its client disconnects.</summary>
    Idempotent,
}

/// <summary>Which attempt has stored the outcome that a request gets under its idempotency key.</summary>
internal enum Replay
{
    /// <summary>This one, or there is no key.</summary>
    None,

    /// <summary>
    /// An earlier attempt of this node, which forwarded only the transaction and must now forward the whole request.
    /// The leader replays the outcome, but the client sees it for the first time.
    /// </summary>
    OfOwnAttempt,

    /// <summary>An earlier request of the client.</summary>
    OfEarlierRequest,
}

/// <summary>The node whose response a request gets.</summary>
/// <param name="Node">Null if the request was not forwarded.</param>
/// <param name="Term">
/// The term in which it applied the forwarded transactions; 0 for none. The response's session token needs that and the
/// <paramref name="Mark"/>, because this node may not have applied them yet.
/// </param>
internal readonly record struct Relay(string? Node, long Term, LeaderMark? Mark);

/// <content>What earlier attempts of the request have done, here or at other nodes.</content>
internal abstract partial class RequestContext
{
    // Null for a request that stays at one node, which keeps reads within their budget of allocations.
    private Hops? _hops;

    public RetrySafety RetrySafety { get; private set; }

    public bool IsIdempotent => RetrySafety == RetrySafety.Idempotent;

    /// <summary>Whether the request may have taken effect. See <see cref="EarlierEffects"/>.</summary>
    public bool MayBeApplied => HasOpenAttempt || _hops is { HasTakenStep: true };

    /// <summary>Whether an earlier attempt may have applied the whole request.</summary>
    public bool HasOpenAttempt { get; private set; }

    /// <summary>Whether the leader may rewrite rows in steps, before the change that the request names.</summary>
    public bool HasSteps
    {
        get => _hops is { HasSteps: true };
        set => (_hops ??= new()).HasSteps = value;
    }

    public Replay Replay { get; private set; }

    public bool IsReplayed => Replay == Replay.OfEarlierRequest;

    /// <summary>An error that the write gets unless an outcome is stored under its idempotency key.</summary>
    public Problem? RejectionUnlessReplayed => _hops?.RejectionUnlessReplayed;

    public Relay Relay => _hops?.Relay ?? default;

    /// <summary>The conditions under which another node has forwarded this request; null for none.</summary>
    public ProposalOrigin? Origin
    {
        get => _hops?.Origin;
        set => HopsFor(value)?.Origin = value;
    }

    /// <summary>The conditions of the attempt that this node is forwarding now; null for none.</summary>
    public ProposalOrigin? OutgoingOrigin
    {
        get => _hops?.OutgoingOrigin;
        set => HopsFor(value)?.OutgoingOrigin = value;
    }

    /// <summary>The batch whose open items are being forwarded; null if the leader gets the whole request.</summary>
    public BatchRemainder? Remainder
    {
        get => _hops?.Remainder;
        set => HopsFor(value)?.Remainder = value;
    }

    /// <summary>The time since <see cref="StartTiming"/>; null without that call.</summary>
    public TimeSpan? TimeAtNode => _hops?.StartedAt is { } started ? Node.Time.GetElapsedTime(started) : null;

    /// <summary>Starts to count the age of a write that is or may become a retry, unless it is counted.</summary>
    public void StartTiming() => (_hops ??= new()).StartedAt ??= Node.Time.GetTimestamp();

    /// <summary>How many forwarded attempts in a row that leader has done nothing with.</summary>
    public int DeclinesBy(Member leader) => _hops is { } hops && hops.DeclinedBy == leader.Id ? hops.Declines : 0;

    public void RecordFailedAttempt(Member leader, bool isDeclined)
    {
        var hops = _hops ??= new();
        hops.Declines = isDeclined ? DeclinesBy(leader) + 1 : 0;
        hops.DeclinedBy = leader.Id;
    }

    /// <summary>
    /// Withholds an incomplete response of a deposed leader, because the forwarding node learns more from its own log.
    /// </summary>
    public void AbortIfDeposed()
    {
        if (Origin is { Attempt: not 0 } origin && (Node.Consensus.LedTerm != origin.Term || Node.IsWithdrawn()))
        {
            Abort();
        }
    }

    /// <summary>Ends the request without a response.</summary>
    public virtual void Abort() { }

    /// <summary>A handler calls this before its first attempt.</summary>
    public void AllowRetries(RetrySafety safety) => RetrySafety = safety;

    /// <summary>A forwarded attempt got no response, or a handler goes on after its first change.</summary>
    public void RecordPossibleEffect() => HasOpenAttempt = true;

    /// <summary>A step may have changed rows, and no idempotency key covers it. Nothing takes that back.</summary>
    public void RecordStep() => (_hops ??= new()).HasTakenStep = true;

    /// <summary>The log has decided a retry under its idempotency key, and so the earlier attempt too.</summary>
    public void CloseAttempt() => HasOpenAttempt = false;

    public void RecordOwnOutcome() => Replay = Replay.OfOwnAttempt;

    /// <summary>The client sees a replay, unless this node has just stored that outcome.</summary>
    public void RecordStoredOutcome() => Replay = Replay == Replay.None ? Replay.OfEarlierRequest : Replay;

    /// <summary>The handler runs the request again, instead of responding with the stored outcome.</summary>
    public void DiscardStoredOutcome() => Replay = IsReplayed ? Replay.None : Replay;

    /// <summary>A site that is not the row's home still responds to the retry of a write that it applied.</summary>
    public void AcceptOnlyReplay(Problem? rejection) => (_hops ??= new()).RejectionUnlessReplayed = rejection;

    /// <param name="responses">Its responses to forwarded transactions; empty if it got the request itself.</param>
    public void RecordRelay(Member from, ReadOnlySpan<Proposal> responses = default)
    {
        var (_, term, mark) = Relay;
        foreach (var response in responses)
        {
            if (response is Proposal.Done done)
            {
                term = Math.Max(term, done.Term);
                mark ??= done.Leader;
            }
        }

        (_hops ??= new()).Relay = new Relay(from.Id, term, mark);
    }

    private Hops? HopsFor(object? value) => value is null ? _hops : _hops ??= new();

    private sealed class Hops
    {
        public Problem? RejectionUnlessReplayed { get; set; }
        public Relay Relay { get; set; }
        public ProposalOrigin? Origin { get; set; }
        public ProposalOrigin? OutgoingOrigin { get; set; }
        public BatchRemainder? Remainder { get; set; }
        public string? DeclinedBy { get; set; }
        public long? StartedAt { get; set; }
        public int Declines { get; set; }
        public bool HasSteps { get; set; }
        public bool HasTakenStep { get; set; }
    }
}
