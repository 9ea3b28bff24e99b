using System.Globalization;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

/// <summary>The node's work at one tick.</summary>
/// <param name="Syncs">How many syncs the log has finished.</param>
/// <param name="IsSyncing">Whether an entry or a probe waits for the next one.</param>
/// <param name="SyncTime">How long the last ones took.</param>
/// <param name="Applying">The index of the entry that is being applied; 0 for none.</param>
/// <param name="Jitter">How far the tick missed its time, which shows how long threads wait for a processor.</param>
/// <param name="Committing">On a leader, the first index that is not committed; 0 for none.</param>
internal readonly record struct DiskView(
    long Syncs,
    bool IsSyncing,
    TimeSpan SyncTime,
    long Applying,
    string[] Voters,
    TimeSpan Jitter,
    long Committing = 0
);

/// <summary>A node's judgement of its disk.</summary>
/// <param name="Problem">The evidence, for operators; null for a healthy disk.</param>
/// <param name="IsOvertaken">Whether the node is stalled while a majority of the voters is proven to work.</param>
internal sealed record DiskVerdict(DiskHealth Health, string? Problem = null, bool IsOvertaken = false)
{
    public static DiskVerdict Ok { get; } = new(DiskHealth.Ok);
}

/// <summary>
/// Judges this node's disk by comparing it with those of the voters. Only a majority that does better without this node
/// is a reason to act, so nothing follows when all disks are slow together, or equally uneven.
/// </summary>
/// <param name="limit">How long a sync may take while the others' disks work. All other times are multiples.</param>
/// <param name="firstProbation">How long a disk must be healthy after its first trouble, before it is trusted.</param>
/// <remarks>
/// Time is counted in ticks, so a pause of the process counts as one. Like <see cref="ElectionRules"/>, these rules
/// have no clock, tasks or sockets. Not thread-safe.
/// </remarks>
internal sealed class DiskRules(TimeSpan limit, TimeSpan firstProbation)
{
    /// <summary>One disk is better than another if it is this many times as quick.</summary>
    private const int Factor = 4;

    /// <summary>After so many limits, a sync is reported as stalled without any comparison.</summary>
    private const int LimitsUntilReported = 3;

    private const int LimitsUntilSlow = 3;
    private const int LimitsForAnEntry = 5;

    /// <summary>How long a leader with a quick disk waits for a commit on slow ones, which may be hung.</summary>
    private const int LimitsForACommit = 10;

    /// <summary>For so many limits, a voter's long syncs excuse one of this node.</summary>
    private const int LimitsOfUnevenness = 60;

    /// <summary>The same for a slow median. Rarer long syncs cost less than a disk that is always slow.</summary>
    private const int LimitsOfSlowness = 10;

    /// <summary>No unevenness excuses a longer sync.</summary>
    private const int MaxLimitsExcused = 4;

    /// <summary>
    /// So many long syncs within <see cref="LimitsOfUnevenness"/> need no excuse, if they stay below the limit. Among
    /// equally uneven disks one has to be first, but hardly this often.
    /// </summary>
    private const int FreeLongSyncs = 5;

    private const int MaxDoublings = 6;

    /// <summary>A smaller difference between two disks is not worth a change of leader.</summary>
    private static readonly TimeSpan _minDifference = TimeSpan.FromMilliseconds(20);

    /// <summary>Quicker syncs cost clients less than the loss of a node's capacity.</summary>
    private static readonly TimeSpan _minDelayOfClients = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan _forgottenAfter = TimeSpan.FromHours(1);

    private readonly Dictionary<string, (DiskReply Reply, TimeSpan RoundTrip, TimeSpan At)> _replies = [];

    // When each voter last reported a long sync. Between two such syncs it may report none.
    private readonly Dictionary<string, TimeSpan> _heldAt = [];
    private readonly Dictionary<string, LongSyncs> _longSyncs = [];

    // When this node's recent syncs reached half of the limit.
    private readonly Queue<TimeSpan> _ownLongSyncs = [];
    private DiskView _view;
    private TimeSpan _jitter;
    private TimeSpan _syncedAt;
    private TimeSpan _nextQueryAt;
    private DiskHealth _reported;
    private Wait? _sync;
    private Wait? _entry;
    private Wait? _commit;
    private TimeSpan? _slowSince;

    // It stays set for the whole probation, because the disk may be quick only while the clients are away.
    private bool _hasDelayedClients;

    // When the disk was last worse than the others, and how often it has become so again after a probation.
    private (TimeSpan At, int Relapses, DiskHealth Health)? _trouble;

    /// <summary>The time between two calls of <see cref="Tick"/>.</summary>
    public TimeSpan Period { get; } = Min(SharedTimer.Period, limit / 5);

    public TimeSpan Now { get; private set; }

    public DiskVerdict Verdict { get; private set; } = DiskVerdict.Ok;

    /// <summary>Whether the same sync or entry was pending at the last two ticks.</summary>
    public bool IsWaiting => Waited > TimeSpan.Zero;

    /// <summary>
    /// Whether a leader keeps sending heartbeats while its sync holds up a commit. Otherwise it falls silent, and so is
    /// replaced if the sync lasts for an election timeout, which is about half a limit. That is of no use unless a
    /// majority of the voters, without this one, has had no such sync. Nor is it for the first few syncs that end
    /// within the limit.
    /// </summary>
    public bool IsSyncUsual { get; private set; }

    /// <summary>Whether the disk was unhealthy too recently for this node to seek the leadership.</summary>
    public bool IsOnProbation => _trouble is var (at, relapses, _) && Now - at < firstProbation * (1 << relapses);

    /// <summary>Such a node succeeds no slow leader: if leading is what slows a disk, the role would circle.</summary>
    public bool WasSlow => _hasDelayedClients || (IsOnProbation && _trouble?.Health == DiskHealth.Slow);

    /// <summary>
    /// Whether clients should prefer other nodes. A majority of the voters must report that they keep their own.
    /// </summary>
    public bool DivertsClients => _hasDelayedClients && IsMajority(KeepsClients);

    /// <summary>How long a sync takes, including one that has not ended.</summary>
    public TimeSpan SyncTime => Max(_view.SyncTime, AgeOf(_sync));

    private TimeSpan Waited => Max(AgeOf(_sync), AgeOf(_entry));

    /// <summary>Advances the time, and renews the verdict.</summary>
    public void Tick(in DiskView view)
    {
        Now += Period;
        _syncedAt = view.Syncs == _view.Syncs ? _syncedAt : Now;
        _view = view;
        _jitter += (Min(view.Jitter, Period) - _jitter) / 8;
        _sync = view.IsSyncing ? Continue(_sync, view.Syncs) : null;
        _entry = view.Applying > 0 ? Continue(_entry, view.Applying) : null;
        _commit = view.Committing > 0 ? Continue(_commit, view.Committing) : null;
        _slowSince = IsMajority(IsQuicker) ? _slowSince ?? Now : null;
        Verdict = Judge();
        var grace = CountOwnLongSyncs() <= FreeLongSyncs ? limit / 2 : TimeSpan.Zero;
        var excusing = view.Voters.Count(voter => ExcusedBy(voter) > AgeOf(_sync) + (limit / 2));
        IsSyncUsual = AgeOf(_sync) < grace || view.Voters.Length - 1 - excusing <= view.Voters.Length / 2;

        // A silent leader is replaced before its sync counts as stalled, and its priority must not bring it back.
        var replacedAfter = Max(limit / 2, grace + (limit / 2) - Period);
        var losesLeadership = _commit is not null && !IsSyncUsual && IsBehindMajority(_sync, (_, _) => replacedAfter);
        if (losesLeadership || Verdict is { Health: DiskHealth.Slow } or { IsOvertaken: true })
        {
            var relapses =
                _trouble is var (at, count, _) && Now - at < _forgottenAfter ? count + (IsOnProbation ? 0 : 1) : 0;
            _trouble = (Now, Math.Min(relapses, MaxDoublings), Verdict.Health);
        }

        _hasDelayedClients |= Verdict.Health == DiskHealth.Slow && _view.SyncTime >= _minDelayOfClients;
        _hasDelayedClients &= IsOnProbation;
    }

    /// <summary>Whether a log that has no sync to judge by should test the disk now.</summary>
    /// <param name="isOtherWritePending">Whether something outside the log waits for the disk.</param>
    public bool NeedsProbe(bool isOtherWritePending)
    {
        // A write may have to wait for a probe, so a slow disk gets fewer, unless its node has withdrawn.
        var isDoubted = isOtherWritePending || _entry is not null || (_slowSince is not null && !IsOnProbation);
        var pause = (isDoubted ? TimeSpan.Zero : limit * 2) + (_view.SyncTime * 2);
        return _sync is null && (Verdict.IsOvertaken || Now - _syncedAt >= pause);
    }

    /// <summary>The query for all other voters at this tick; null for none. Quick disks need none.</summary>
    public DiskQuery? NextQuery()
    {
        var needsProof = IsWaiting && _sync?.IsOvertaken != true && _entry?.IsOvertaken != true;
        var awaitsVoters = AgeOf(_commit) > limit / Factor && AgeOf(_commit) < limit * LimitsForACommit;
        var isDoubted =
            Verdict.Health != DiskHealth.Ok || _view.SyncTime > _minDifference || awaitsVoters || _hasDelayedClients;
        if (!needsProof && Verdict.Health == _reported && !(isDoubted && Now >= _nextQueryAt))
        {
            return null;
        }

        (_reported, _nextQueryAt) = (Verdict.Health, Now + (Period * 3));
        return new DiskQuery(Verdict.Health, needsProof ? AgeOf(_sync) : TimeSpan.Zero);
    }

    /// <summary>Records what a voter's query says about its disk.</summary>
    public void OnQuery(string voter, in DiskQuery query)
    {
        if (!_longSyncs.TryGetValue(voter, out var syncs))
        {
            _longSyncs[voter] = syncs = new LongSyncs(memory: limit * LimitsOfUnevenness);
        }

        syncs.Record(query, Now);
    }

    /// <summary>Whether to probe for another node. A disk that is no better would only delay its own writes.</summary>
    public bool CanProve(in DiskQuery query) => !IsWaiting && query.Waited > _view.SyncTime * Factor;

    /// <summary>Records a voter's reply to the query of the tick at <paramref name="askedAt"/>.</summary>
    public void OnReply(string voter, TimeSpan askedAt, in DiskReply reply, TimeSpan roundTrip)
    {
        _replies[voter] = (reply, roundTrip, Now);
        if (reply.SyncTime > limit / Factor)
        {
            _heldAt[voter] = Now;
        }

        _sync?.Record(voter, reply.HasSynced && askedAt >= _sync.Since, Now + Period);
        _entry?.Record(voter, reply.Applied >= _entry.Position, Now + Period);
    }

    /// <summary>Whether a voter would do better as the leader than this node with its slow disk.</summary>
    public bool IsBetter(string voter) => IsQuicker(voter) && !_replies[voter].Reply.WasSlow;

    /// <summary>Whether a voter is in this term, and is late with its acknowledgements because of its disk.</summary>
    public bool IsHeldByDisk(string voter, long term) =>
        _heldAt.TryGetValue(voter, out var at) && Now - at <= limit * 2 && _replies[voter].Reply.Term == term;

    /// <summary>Whether a voter has reported a term after this one.</summary>
    public bool KnowsTermAfter(long term) => _replies.Values.Any(known => known.Reply.Term > term);

    private int CountOwnLongSyncs()
    {
        // A sync is first seen up to a tick after it began.
        if (AgeOf(_sync) < limit / 2 && AgeOf(_sync) + Period >= limit / 2)
        {
            _ownLongSyncs.Enqueue(Now);
        }

        while (_ownLongSyncs.TryPeek(out var at) && Now - at > limit * LimitsOfUnevenness)
        {
            _ = _ownLongSyncs.Dequeue();
        }

        return _ownLongSyncs.Count;
    }

    private DiskVerdict Judge()
    {
        // The longer the others took, the longer this node gets: disks that hung together do not recover at one moment.
        var isOvertaken = IsOvertaken(
            _sync,
            (voter, took) => Max(Max(limit, ExcusedBy(voter)), took + Min(took, limit * LimitsUntilReported))
        );
        if (!isOvertaken && Verdict.IsOvertaken && _slowSince is not null && _view.SyncTime >= limit)
        {
            // The next sync will stall too, so clients should not come back in between.
            return Verdict with { Problem = $"its disk is stalled: {CompareSyncs()}" };
        }

        if (isOvertaken || AgeOf(_sync) >= limit * LimitsUntilReported)
        {
            return Stalled("an fsync of the Raft log", _sync, isOvertaken);
        }

        if (IsOvertaken(_entry, (_, took) => Max(limit * LimitsForAnEntry, took * Factor)))
        {
            return Stalled("a write to the store", _entry, isOvertaken: true);
        }

        // The newest sync must be that late, or a few slow ones before an idle time would be enough.
        return _syncedAt - _slowSince >= limit * LimitsUntilSlow
            ? new DiskVerdict(DiskHealth.Slow, $"its disk is slow: {CompareSyncs()}")
            : DiskVerdict.Ok;
    }

    private string CompareSyncs()
    {
        var others = _view.Voters.Where(IsQuicker).Max(voter => _replies[voter].Reply.SyncTime);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"an fsync takes {_view.SyncTime.TotalMilliseconds:0} ms, compared with {others.TotalMilliseconds:0.#} ms "
                + $"on a majority of the voters"
        );
    }

    private DiskVerdict Stalled(string work, Wait? wait, bool isOvertaken) =>
        new(
            DiskHealth.Stalled,
            string.Create(
                CultureInfo.InvariantCulture,
                $"its disk is stalled: {work} has not completed after {AgeOf(wait).TotalSeconds:0} s"
            ),
            isOvertaken
        );

    /// <summary>Once a wait is overtaken, it stays so until it ends.</summary>
    /// <param name="allowed">Gives the time for this node, from a voter and the time that it took.</param>
    private bool IsOvertaken(Wait? wait, Func<string, TimeSpan, TimeSpan> allowed)
    {
        if (wait is null)
        {
            return false;
        }

#if CHAOS
        wait.IsOvertaken |=
            AgeOf(wait) >= limit && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.StallUncompared);
#endif
        return wait.IsOvertaken |= IsBehindMajority(wait, allowed);
    }

    private bool IsBehindMajority(Wait? wait, Func<string, TimeSpan, TimeSpan> allowed) =>
        wait is not null
        && IsMajority(voter =>
            wait.Proofs.TryGetValue(voter, out var took)
            && AgeOf(wait) >= allowed(voter, took)
            && Now - _replies[voter].At <= limit / 2
        );

    /// <summary>How long a sync may take before a voter's disk counts as better, given its own long syncs.</summary>
    private TimeSpan ExcusedBy(string voter) => Min(LongestOf(voter, LimitsOfUnevenness) * 2, limit * MaxLimitsExcused);

    private TimeSpan LongestOf(string voter, int limits) =>
        _longSyncs.GetValueOrDefault(voter)?.LongestSince(Now - (limit * limits)) ?? TimeSpan.Zero;

    // A commit waits for a round trip anyway, and a thread that wakes late makes a sync look longer than it is.
    private bool IsQuicker(string voter)
    {
        if (!_replies.TryGetValue(voter, out var known) || Now - known.At > limit * 2)
        {
            return false;
        }

#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.ReplicationMutants.SlowUncompared))
        {
            return _view.SyncTime > _minDifference;
        }

#endif
        return _view.SyncTime > _minDifference + (known.Reply.SyncTime * Factor) + known.RoundTrip + (_jitter * 2)
            && _view.SyncTime > LongestOf(voter, LimitsOfSlowness) * 2;
    }

    private bool KeepsClients(string voter) =>
        _replies.TryGetValue(voter, out var known)
        && Now - known.At <= limit * 2
        && !known.Reply.WasSlow
        && known.Reply.SyncTime < limit;

    private bool IsMajority(Func<string, bool> counts) => _view.Voters.Count(counts) > _view.Voters.Length / 2;

    private Wait Continue(Wait? wait, long position) => wait?.Position == position ? wait : new Wait(position, Now);

    private TimeSpan AgeOf(Wait? wait) => wait is null ? TimeSpan.Zero : Now - wait.Since;

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;

    /// <summary>One sync, one commit, or the application of one entry, that has not ended.</summary>
    private sealed record Wait(long Position, TimeSpan Since)
    {
        /// <summary>For each voter that is ahead: how long this wait had lasted when it first showed that.</summary>
        public Dictionary<string, TimeSpan> Proofs { get; } = [];

        public bool IsOvertaken { get; set; }

        public void Record(string voter, bool isAhead, TimeSpan now) =>
            _ = isAhead ? Proofs.TryAdd(voter, now - Since) : Proofs.Remove(voter);
    }
}
