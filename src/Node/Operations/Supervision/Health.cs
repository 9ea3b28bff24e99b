using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>The result of one readiness check.</summary>
/// <param name="Error">Why it fails; null if it passes.</param>
internal readonly record struct Check(string Name, string? Error);

/// <summary>Runs the readiness checks behind <c>/readyz</c>, which decide whether the node can serve.</summary>
/// <param name="checkWritable">Checks that the data folder is writable, and returns the error or null.</param>
internal sealed class Health(
    IClusterStatus consensus,
    IStateMachine store,
    Func<string?> checkWritable,
    TimeProvider time
)
{
    /// <summary>How many committed entries may be unapplied on a ready node: a fraction of a second's work.</summary>
    private const long MaxApplyLag = 10_000;

    /// <summary>How long the result of the disk probe is cached.</summary>
    private static readonly TimeSpan _probeCacheTime = TimeSpan.FromSeconds(1);

    /// <summary>After this time without a response, the disk counts as hung, rather than the machine as busy.</summary>
    internal static readonly TimeSpan HangsAfter = TimeSpan.FromSeconds(3);

    private readonly Lock _probeLock = new();
    private Task<string?>? _probe;
    private long _probedAt;
    private string? _notWritable;

    /// <summary>How long the caller that starts a disk probe waits for it.</summary>
    internal TimeSpan TimeLimit { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Set when the node is stopping. It still responds, but should get no new clients.</summary>
    public bool IsStopping { get; set; }

    /// <summary>
    /// Cancelled when the node is about to exit. Requests that are still waiting then end as if they had timed out.
    /// </summary>
    public CancellationToken Ending { get; init; }

    /// <summary>
    /// Counts the tables without a leader whose local replica is being filled; null if there is no table without a
    /// leader.
    /// </summary>
    public Func<int?> IncompleteReplicas { get; set; } = static () => null;

    /// <summary>How long the current write to the leaderless tables has taken. They may have their own disk.</summary>
    public Func<TimeSpan?> LeaderlessWriteAge { get; set; } = static () => null;

    /// <summary>The limit is long, because a heavy load delays these writes on all nodes at once.</summary>
    internal TimeSpan MaxLeaderlessWriteAge { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether this node's disk is low. Its replica then accepts no rows.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>Says why this node can't forward requests to the leader with this id; null when it can.</summary>
    public Func<string, string?> WhyNotForward { get; init; } = static _ => null;

    /// <summary>How far this node is behind the leader at most; null until it has caught up once.</summary>
    public Func<TimeSpan?> Staleness { get; init; } = static () => TimeSpan.Zero;

    /// <summary>The limit of the check <c>fresh</c> for callers that name none; null for no limit.</summary>
    public TimeSpan? MaxStaleness { get; init; }

    /// <summary>Whether this node is beyond its own limit, so that reads should not wait for it.</summary>
    public bool IsTooStale => MaxStaleness is not null && IsStale(MaxStaleness);

    /// <summary>Whether it is beyond a limit, or has never caught up. Without a leader, no node is fresher.</summary>
    public bool IsStale(TimeSpan? limit, bool evenWithoutLeader = false) =>
        (Staleness() is not { } staleness || staleness > (limit ?? MaxStaleness))
        && consensus.Leadership is { Role: not Role.Leader, Leader: var leader }
        && (leader is not null || evenWithoutLeader);

    /// <summary>
    /// The checks that must pass for this node to serve tables without a leader, which need no Raft log.
    /// </summary>
    /// <param name="probesDisk">Whether the check <c>store</c> writes to the disk.</param>
    public Check[] LeaderlessChecks(bool probesDisk = true) =>
        Array.FindAll(Checks(probesDisk), check => check.Name is not ("leader" or "applied" or "fresh"));

    /// <summary>The checks that must pass for this node to serve.</summary>
    /// <param name="probesDisk">Whether the check <c>store</c> writes to the disk.</param>
    /// <param name="maxStaleness">Replaces <see cref="MaxStaleness"/>.</param>
    /// <param name="isStrict">Whether that limit also holds while this node reaches no leader.</param>
    public Check[] Checks(bool probesDisk = true, TimeSpan? maxStaleness = null, bool isStrict = false)
    {
        var status = consensus.Status;
        var applied = Math.Max(status.AppliedIndex, store.Applied.Index);
        var behind = status.CommitIndex - applied;

        // A follower that waits for a snapshot does not know the commit index, so it would not seem behind. It is not
        // ready until it has applied that snapshot's index.
        var snapshot = status.Members.FirstOrDefault(member => member.Member.Id == status.Self.Id)?.Snapshot;
        var noLeader = WhyNoLeader(status);
        var stale = (noLeader is null || isStrict) && IsStale(maxStaleness, isStrict) ? DescribeStaleness() : null;

        // Without a limit, a node must only have caught up once, which is a part of "applied".
        var hasLimit = (maxStaleness ?? MaxStaleness) is not null;
        var notApplied = WhyBehind(behind, snapshot?.Index > applied ? snapshot : null);
        return
        [
            new("running", IsStopping ? "the node is shutting down" : null),
            new("leader", noLeader),
            .. consensus.FloorProblem is { } tooOld ? [new("version", tooOld)] : Array.Empty<Check>(),
            new("rebuilt", WhyNotRebuilt(status)),
            new("drained", status.IsDrained ? "this node is drained for maintenance" : null),
            new("applied", notApplied ?? (hasLimit ? null : stale)),
            .. hasLimit ? [new("fresh", stale)] : Array.Empty<Check>(),
            new("store", WhyStalled(status) ?? WhyLeaderlessStalled() ?? (probesDisk ? ProbeDisk() : null)),
            // This must come after "rebuilt", because only a node that has caught up knows all tables.
            .. IncompleteReplicas() is { } incomplete
                ? [new("copies", WhyIncomplete(incomplete))]
                : Array.Empty<Check>(),
        ];
    }

    private string DescribeStaleness() =>
        Staleness() is { } staleness
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"this node may be {staleness.TotalSeconds:0.###} s behind the leader"
            )
            : "this node has not caught up with the leader since its start";

    private static string? WhyStalled(ConsensusStatus status) =>
        status.DiskHealth == DiskHealth.Stalled ? status.DiskProblem : null;

    private string? WhyLeaderlessStalled() =>
        LeaderlessWriteAge() is { } age && age > MaxLeaderlessWriteAge
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"a write to the leaderless tables has waited for the disk for {age.TotalSeconds:0} s"
            )
            : null;

    private string? WhyNoLeader(ConsensusStatus status) =>
        status switch
        {
            { Leader: { } leader } => status.LeaderUnreachable ?? WhyNotForward(leader.Id),
            _ when consensus.Withdrawn.IsCancellationRequested =>
                "this node follows no leader while its disk is stalled",
            { IsNew: true, LastIndex: 0, Configuration: 0, AddressProblem: null } =>
                "no leader is known, and a new cluster starts only when all its voters are running",
            _ => status.AddressProblem ?? "no leader is known",
        };

    private static string? WhyNotRebuilt(ConsensusStatus status)
    {
        if (status.RebuildReason is { } reason)
        {
            return $"this node is being rebuilt from the others: {reason}";
        }

        return status.IsNew ? "this node is new, and has yet to catch up with the others" : null;
    }

    private static string? WhyBehind(long entries, SnapshotProgress? awaited) =>
        awaited switch
        {
            { LacksSpace: true } => "this node needs a snapshot of the leader's rows, and its disk has no space for it",
            not null => "this node needs a snapshot of the leader's rows",
            _ => entries > MaxApplyLag ? $"{entries} committed entries are not applied yet" : null,
        };

    private string? WhyIncomplete(int tables)
    {
        if (tables == 0)
        {
            return null;
        }

        var replica = $"this node's replica of {tables} of the leaderless tables";
        return IsDiskLow()
            ? $"the other nodes can't copy the missing rows to {replica}, because its disk is nearly full: give the "
                + "disk more space"
            : $"the other nodes have yet to copy the missing rows to {replica}: see 'raftctl table copies TABLE'";
    }

    /// <summary>
    /// Why the disk is not writable; null if it is. The result is cached for <see cref="_probeCacheTime"/>. Only one
    /// probe runs at a time, so a hung disk blocks just one thread, and is reported.
    /// </summary>
    private string? ProbeDisk()
    {
        Task<string?>? started = null;
        lock (_probeLock)
        {
            if (_probe is null || (_probe.IsCompleted && time.GetElapsedTime(_probedAt) >= _probeCacheTime))
            {
                _probedAt = time.GetTimestamp();
                started = Task.Run(checkWritable);
                _probe = started;
            }
        }

        // A healthy disk responds at once. Until it does, callers get the previous result.
        started?.Wait(TimeLimit);
        lock (_probeLock)
        {
            if (_probe.IsCompleted)
            {
                _notWritable = _probe.GetAwaiter().GetResult() is { } error ? $"not writable: {error}" : null;
            }
            else if (time.GetElapsedTime(_probedAt) is var since && since >= HangsAfter)
            {
                _notWritable = string.Create(
                    CultureInfo.InvariantCulture,
                    $"the disk has not responded for {since.TotalSeconds:0} s"
                );
            }

            return _notWritable;
        }
    }
}
