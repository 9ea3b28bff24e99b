using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Voting;

/// <summary>
/// Decides when a node campaigns to lead; ElectionRules.Responses.cs decides how it responds to other candidates.
/// A poll is one round of requests to the other voters. A campaign has these steps:
/// <code>
/// 1. Wait       The leader is silent or gone. The voters try in a fixed order (rank), one slot of time apart.
/// 2. Pre-vote   A poll that changes nothing. Winning it gives a clearance: the permission to raise the term.
/// 3. Vote       The Raft library raises the term, and calls back (BeginElection). The real votes are polled.
/// 4. Count      The votes go to the library, which leads if they are a majority. After a loss, the node backs off.
/// </code>
/// The rules have no clock, tasks or sockets. The caller passes the time since the node's start and a view of the node,
/// and carries out the returned steps, so a seed can replay any election. Not thread-safe.
/// </summary>
/// <param name="mode">Whether it campaigns automatically, or only when an operator requests it.</param>
/// <param name="random">Returns random numbers from 0 up to 1.</param>
/// <remarks>
/// The pre-vote has two special forms, which first wait for every voter's response:
/// <code>
/// Roll call   Right after its start, rank 0 polls without waiting for the timeout. One voter can veto that.
/// Bootstrap   A node whose folder was empty (Disk is New) founds a cluster only if every voter agrees.
/// </code>
/// In the view, <c>LastContactAt</c> is when a leader was last heard. Polls and clearances keep a copy of it: if the
/// view's value differs, a leader was heard since. <c>Floor</c> is the minimum log and term that a candidate needs, by
/// what other nodes have reported.
/// </remarks>
internal sealed partial class ElectionRules(string self, FailoverMode mode, TimeSpan timeout, Func<double> random)
{
    /// <summary>After how many election timeouts without a leader even a drained node campaigns.</summary>
    public const int TimeoutsOfLastResort = 4;

    private const int MaxBackOffDoublings = 10;

    private static readonly TimeSpan _maxSlot = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _betweenRollCalls = TimeSpan.FromMilliseconds(20);

    private readonly TimeSpan _slot = SlotOf(timeout);

    // The open round of requests to the voters; null for none.
    private Poll? _poll;

    // The permission to raise the term, after a won pre-vote or an order to take over; null for none.
    private Clearance? _clearance;

    // When the leader was found to have ended, and the last contact at that moment. Any later contact voids it.
    private (TimeSpan At, TimeSpan? LastContactAt)? _leaderGone;

    // The term in which this node was last elected, and the last moment at which it led.
    private (long Term, TimeSpan At)? _lastLed;

    // The last leader contact that TrackLeadership has seen.
    private TimeSpan? _lastContactAt;

    // No pre-vote starts before any of these three times. First: this node's own election has just started or was won.
    private TimeSpan _electingUntil;

    // Second: it backs off after a lost poll.
    private TimeSpan _backOffUntil;

    // Third: it has agreed to another candidate, and gives that one time to win.
    private TimeSpan _yieldsUntil;

    // The polls that were lost since the last leader contact.
    private int _lostPolls;

    // Whether this node led when TrackLeadership last ran.
    private bool _wasLeading;

    // Whether some candidate's log had entries, which shows that the cluster exists already.
    private bool _hasSeenCandidateWithEntries;

    /// <summary>Whether the node leaves leading to the others, for maintenance.</summary>
    public bool IsDrained { get; set; }

    /// <summary>Whether the node is stopping, so that its priority must not bring the leadership back.</summary>
    public bool IsStopping { get; set; }

    public bool IsCampaignRequested { get; set; }

    /// <summary>How long a poll that needs no disk stays open before it counts as lost.</summary>
    private TimeSpan PollDuration => timeout * 2;

    /// <summary>
    /// The time by which candidates are staggered: about the duration of an election among nearby nodes.
    /// </summary>
    public static TimeSpan SlotOf(TimeSpan timeout) => Min(timeout / 6, _maxSlot);

    /// <summary>
    /// Decides the next step. The caller calls this after every event, and again after every step except a wait.
    /// </summary>
    public Step Next(in NodeView view, TimeSpan now)
    {
        TrackLeadership(view, now);

        // Steps 3 and 4: an election that has begun is always finished.
        if (_poll is { Kind: PollKind.Vote or PollKind.Confirmation } election)
        {
            return ContinueElection(election, view, now);
        }

        // A leader or a learner does not campaign.
        if (view.Leads || !view.Voters.Contains(self))
        {
            _poll = null;
            return new Step.Wait(timeout);
        }

        // Give the library time to start the election that was cleared, or to lead after the one that was won.
        if (now < _electingUntil)
        {
            return new Step.Wait(_electingUntil - now);
        }

        if (view.IsSavingVote)
        {
            DelayCampaign(now);
        }

        var dueAt = CampaignDueAt(view);
        if (ShouldForgetLeader(dueAt, view, now))
        {
            return new Step.ForgetLeader();
        }

        // Steps 1 and 2.
        return _poll is { } preVote ? ContinuePreVote(preVote, view, now) : BeginPreVote(dueAt, view, now);
    }

    /// <summary>
    /// Records that a leader's process has certainly ended, so there is no need to wait for the timeout.
    /// </summary>
    public void LeaderGone(string leader, in NodeView view, TimeSpan now)
    {
        if (view.LastLeader == leader)
        {
            _leaderGone = (now, view.LastContactAt);
        }
    }

    /// <summary>Whether the last known leader's process has certainly ended.</summary>
    public bool IsLeaderGone(in NodeView view) => _leaderGone is { } gone && gone.LastContactAt == view.LastContactAt;

    /// <summary>Whether this node's priority is above the leader's, and it would take over.</summary>
    public bool WantsToLead(in NodeView view) =>
        !view.Leads && !IsStopping && OutranksLeader(view) && ReasonNotToCampaign(view) is null;

    /// <summary>Handles a leader's order to take over, which clears this node to campaign without a pre-vote.</summary>
    /// <returns>The reason to decline; null when it campaigns.</returns>
    public string? AcceptTakeOver(long term, in NodeView view, TimeSpan now)
    {
        if (ReasonNotToCampaign(view) is { } rejection)
        {
            return rejection;
        }

        if (IsStopping && OutranksLeader(view))
        {
            return "is stopping";
        }

        if (view.Term != term)
        {
            return $"is in term {view.Term}, not {term}";
        }

        GrantClearance(preVote: null, view, now);
        return null;
    }

    /// <summary>
    /// Whether the library may raise the term now. Every path to an election passes this check. A clearance ends when
    /// its time is up, the term changes, or a leader is heard, which a hand-over expects and ignores.
    /// </summary>
    public bool IsCleared(in NodeView view, TimeSpan now) =>
        _clearance is { } clearance
        && clearance.Term == view.Term
        && now < clearance.Until
        && (clearance.Kind == VoteKind.HandedOver || clearance.LastContactAt == view.LastContactAt);

    /// <summary>
    /// Why the node must not lead; null when it may. Every path to the leadership asks this: an election, a failover,
    /// a hand-over, and the start of the only voter. A node that has not caught up since it lost its disk replays old
    /// lists of members, and a majority of those proves nothing.
    /// </summary>
    public string? ReasonNotToLead(in NodeView view) =>
        view.Disk switch
        {
            _ when !view.Voters.Contains(self) => "is not a voter",
            _ when view.IsWithdrawn => "has a stalled disk",
            DiskState.Rebuilding => "is being rebuilt from the others",
#if CHAOS
            _ when view.Voters.Length == 1
                    && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.LeadAloneWhileNew) => null,
#endif
            DiskState.New when KnowsClusterExists(view) => "is new, and has yet to catch up",
            _ => null,
        };

    /// <summary>Why the node does not campaign, even on request; null when it may.</summary>
    public string? ReasonNotToCampaign(in NodeView view) => ReasonNotToLead(view) ?? (IsDrained ? "is drained" : null);

    /// <summary>
    /// Since when the node has had no leader: its last leader contact, the end of its own leadership, or its start.
    /// </summary>
    public TimeSpan SilentSince(in NodeView view) => Max(view.LastContactAt ?? default, _lastLed?.At ?? default);

    /// <summary>
    /// The last known leader: this node if it has led since it last heard from another leader; null for none.
    /// </summary>
    public string? LastLeader(in NodeView view) =>
        _lastLed?.At >= (view.LastContactAt ?? default) ? self : view.LastLeader;

    // Tracks when this node last led, and resets the backoff when it leads or has heard from a leader.
    private void TrackLeadership(in NodeView view, TimeSpan now)
    {
        // Record the time while this node leads, and once more just after. A leader may be in a later term for a moment
        // before it steps down, so the term of its election is kept.
        if (_wasLeading || view.Leads)
        {
            var electedInTerm = _wasLeading ? _lastLed!.Value.Term : view.Term;
            _lastLed = (electedInTerm, now);
        }

        _wasLeading = view.Leads;
        var hasHeardLeader = view.LastContactAt != _lastContactAt;
        if (view.Leads || hasHeardLeader)
        {
            _lastContactAt = view.LastContactAt;
            _lostPolls = 0;
            _backOffUntil = default;

            // Only an election that is still cleared, as a hand-over is, continues to hold off the next pre-vote.
            if (!IsCleared(view, now))
            {
                _electingUntil = default;
            }
        }

        if (view.Leads)
        {
            _leaderGone = null;
        }
    }

    // The time at which this node's campaign is due: when the leader timed out or ended, plus one slot for each rank.
    // With a timeout of 600 ms a slot is 100 ms, so rank 0 starts 600 ms after the last contact, and rank 1 after 700.
    private TimeSpan CampaignDueAt(in NodeView view)
    {
        if (IsCampaignRequested)
        {
            // Wait for a pause in the leader's requests, because each one would end the poll as it starts. Without any
            // contact so far, the campaign is due at once.
            return view.LastContactAt is { } lastContact ? lastContact + _slot : TimeSpan.Zero;
        }

        var since = IsLeaderGone(view) ? _leaderGone!.Value.At : SilentSince(view) + timeout;
        return since + (_slot * Rank(view));
    }

    // Forgetting a silent leader stops client requests from going to it. That happens once this node's campaign is
    // due, and has failed or is not allowed. While a pre-vote is open, WaitForPreVote decides instead.
    private bool ShouldForgetLeader(TimeSpan dueAt, in NodeView view, TimeSpan now)
    {
        var namesSilentLeader = view.KnowsLeader && now >= dueAt;
        var hasLostPoll = _lostPolls > 0;
        return namesSilentLeader && _poll is null && (hasLostPoll || !MayCampaign(view, now));
    }

    private bool OutranksLeader(in NodeView view) =>
        view.LastLeader is { } leader && view.PriorityOf?.Invoke(self) > view.PriorityOf?.Invoke(leader);

    private int Rank(in NodeView view) => RankOf(self, view);

    private int RankOf(string voter, in NodeView view) =>
        CampaignOrder.RankOf(voter, LastLeader(view), view.Voters, view.PriorityOf);

    private Step BeginPreVote(TimeSpan dueAt, in NodeView view, TimeSpan now)
    {
        // When a whole cluster starts, rank 0 need not wait for the timeout. It holds a roll call: a pre-vote
        // in which all voters must agree, because one that does not respond may be the leader.
        var neverKnewLeader = view.LastContactAt is null && _lastLed is null;
        var isDue = now >= dueAt;
        var isRollCall = !isDue && neverKnewLeader && Rank(view) == 0;
        var mayStart = isDue || (isRollCall && MayCampaign(view, now));
        if (!mayStart)
        {
            return new Step.Wait(dueAt - now);
        }

        var pausedUntil = Max(_backOffUntil, _yieldsUntil);
        if (now < pausedUntil)
        {
            return new Step.Wait(pausedUntil - now);
        }

        if (!MayCampaign(view, now))
        {
            return new Step.Wait(timeout);
        }

        var request = new VoteRequest(VoteKind.PreVote, view.Term, view.LastIndex, view.LastTerm);
        _poll = NewPreVote(isRollCall ? PollKind.RollCall : PollKind.PreVote, request, view, now);
        return new Step.SendPoll(_poll);
    }

    private Step ContinuePreVote(Poll poll, in NodeView view, TimeSpan now)
    {
        // A poll counts as lost once the term or the leader contact has changed. IsWon is null while it is open.
        var isVoid = IsOutdated(poll, view) || !MayCampaign(view, now);
        var isWon = isVoid ? false : poll.IsWon(now);
        if (isWon is null)
        {
            return WaitForPreVote(poll, view, now);
        }

        if (isWon.Value)
        {
            GrantClearance(poll, view, now);
            return new Step.Campaign(poll);
        }

        OnPollLost(poll, view, now);
        return Next(view, now);
    }

    private Step WaitForPreVote(Poll poll, in NodeView view, TimeSpan now)
    {
        // The poll is still open. Forget the silent leader one slot after the poll began, so that voters that hang
        // do not keep client requests going to that leader.
        var pollStartedAt = poll.Deadline - PollDuration;
        var forgetAt = pollStartedAt + _slot;
        if (view.KnowsLeader)
        {
            return now < forgetAt ? new Step.Wait(forgetAt - now) : new Step.ForgetLeader();
        }

        // Wake up when the poll can be decided without a further response: a majority may suffice from
        // WaitsForAllUntil on, and the poll is lost at its deadline.
        return new Step.Wait((now < poll.WaitsForAllUntil ? poll.WaitsForAllUntil : poll.Deadline) - now);
    }

    private void GrantClearance(Poll? preVote, in NodeView view, TimeSpan now)
    {
        _clearance = new Clearance(view.Term, preVote, view.LastContactAt, now + timeout);
        _poll = null;
        _electingUntil = now + (timeout * 2);
    }

    private void OnPollLost(Poll poll, in NodeView view, TimeSpan now)
    {
        _poll = null;
        _electingUntil = default;
        if (poll.Kind == PollKind.RollCall)
        {
            _backOffUntil = now + _betweenRollCalls;
        }
        else if (poll.LastContactAt == view.LastContactAt)
        {
            // No leader was heard meanwhile, so this node will try again. The first pause is half a slot for rank 0, a
            // whole one for rank 1, and so on. It doubles with each failure, up to the timeout. The random factor
            // separates two candidates that split the votes.
            var first = _slot * (1 + Rank(view)) / 2;
            var pause = Backoff.Of(retries: Math.Min(_lostPolls++, MaxBackOffDoublings), first, max: timeout);
            _backOffUntil = now + (pause * (0.5 + random()));
        }
    }

    private Poll NewPreVote(PollKind kind, VoteRequest request, in NodeView view, TimeSpan now)
    {
        // A voter that does not respond may be the one that has the cluster's data.
        var isBootstrap = view.Disk == DiskState.New;
        var neededVotes = isBootstrap ? view.Voters.Length : (view.Voters.Length / 2) + 1;
        return new Poll(kind, request, self, OthersIn(view), neededVotes)
        {
            LastContactAt = view.LastContactAt,
            IsBootstrap = isBootstrap,
            Deadline = now + PollDuration,
            // Times count from the node's start, so this is the end of its first election timeout.
            WaitsForAllUntil = kind == PollKind.RollCall ? timeout : TimeSpan.Zero,
        };
    }

    private bool MayCampaign(in NodeView view, TimeSpan now)
    {
        // A drained node campaigns only after a long time without a leader, because it may be the only one with the
        // newest entries.
        var leavesItToOthers = IsDrained && now - SilentSince(view) < timeout * TimeoutsOfLastResort;
        if (ReasonNotToLead(view) is not null || leavesItToOthers || view.IsSavingVote)
        {
            return false;
        }

        // A node that could not vote for itself, by what others have reported, does not campaign. On an operator's
        // request it polls anyway, so that the voters' responses show why it is not elected.
        var request = new VoteRequest(VoteKind.Vote, view.Term + 1, view.LastIndex, view.LastTerm);
        if (!IsCampaignRequested && view.Floor?.Admits(request) == false)
        {
            return false;
        }

        // This node was the last leader, and another node's election raised the term without producing a new one. It
        // then campaigns again, even in manual mode.
        var isDeposed = view.Term > _lastLed?.Term && LastLeader(view) == self;
        return mode == FailoverMode.Automatic || IsCampaignRequested || isDeposed;
    }

    /// <summary>
    /// Whether the cluster is known to exist: some log has entries, a leader was heard, or the members came from a
    /// running cluster, as when the node joined.
    /// </summary>
    private bool KnowsClusterExists(in NodeView view) =>
        _hasSeenCandidateWithEntries
        || view.LastIndex > 0
        || view.LastContactAt is not null
        || view.ConfigurationIndex > 0;

    /// <summary>
    /// Whether a pre-vote is void: the term has changed, or a leader was heard. A roll call also gives way to an
    /// operator's request, which needs only an ordinary pre-vote.
    /// </summary>
    private bool IsOutdated(Poll poll, in NodeView view) =>
        poll.Request.Term != view.Term
        || poll.LastContactAt != view.LastContactAt
        || (IsCampaignRequested && poll.Kind == PollKind.RollCall);

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;

    /// <summary>The permission to campaign once, in the term after <paramref name="Term"/>.</summary>
    private sealed record Clearance(long Term, Poll? PreVote, TimeSpan? LastContactAt, TimeSpan Until)
    {
        public VoteKind Kind => PreVote is null ? VoteKind.HandedOver : VoteKind.Vote;
    }
}
