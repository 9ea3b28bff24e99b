using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Api;

/// <summary>
/// Acquires a lock, or waits in its queue. One request can take several attempts, as when the leader changes: the
/// caller runs the write again while <see cref="NeedsAnotherAttempt"/> is true.
/// </summary>
/// <remarks>
/// An attempt proposes one operation, and <see cref="Conclude"/> continues by its result:
/// <list type="bullet">
/// <item>The owner holds the lock: <see cref="ConfirmAsync"/> makes sure that its lease is alive.</item>
/// <item>Another owner holds it: the request is rejected.</item>
/// <item>
/// The owner is queued: <see cref="WaitAsync"/> waits for the grant, and <see cref="LeaveAsync"/> gives up.
/// </item>
/// </list>
/// The owner is the name under which a client asks for the lock. Both a grant and a position in the queue last only as
/// long as the owner's lease. Each grant has a higher number than the last, its fence. A lock may have guards: key
/// prefixes that can be written only with the current fence.
/// </remarks>
internal sealed class LockAcquisition : Write, IDisposable
{
    private readonly RequestContext _request;
    private readonly Operation.AcquireLock _acquire;

    // How long the owner wants to wait in the queue, and the timeout of the request with all its attempts.
    private readonly TimeSpan _maxQueueTime;
    private readonly TimeSpan _timeLimit;
    private readonly long _startedAt;

    // This request's registration with LockVisits, which cleans up after owners whose clients have disconnected.
    // Responded() tells it that there is nothing to clean up. Abandoned(lease) makes it end that lease, and so the
    // owner's grant or position in the queue, unless the owner retries soon.
    private LockVisits.Visit? _visit;

    // The applied revision before this attempt was proposed. A lease that was created after it is new.
    private long _revisionAtPrepare;

    public LockAcquisition(RequestContext request, Operation.AcquireLock acquire, TimeSpan wait)
    {
        _request = request;
        _acquire = acquire;
        _maxQueueTime = wait;
        _timeLimit = request.Options.Wait;
        _startedAt = request.Node.Time.GetTimestamp();
    }

    /// <summary>Whether the last attempt ended without a result, so that another is needed.</summary>
    public bool NeedsAnotherAttempt { get; private set; }

    private NodeServices Node => _request.Node;

    private long GuardBytes =>
        _acquire.Guards.IsDefault ? 0 : _acquire.Guards.Sum(static guard => guard.Table.Length + guard.Prefix.Length);

    private TimeSpan Elapsed => Node.Time.GetElapsedTime(_startedAt);

    /// <summary>The remaining time of the whole request.</summary>
    private TimeSpan Remaining => _timeLimit - Elapsed is { Ticks: > 0 } left ? left : TimeSpan.Zero;

    /// <summary>Starts an attempt with the remaining time.</summary>
    public void StartAttempt()
    {
        var remaining = Remaining;
        NeedsAnotherAttempt = false;
        _request.DiscardStoredOutcome();
        // Options.Wait is the timeout of the attempt, not the time in the queue.
        _request.Options.Wait = remaining;
    }

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckLock(caller, _acquire.Name, _acquire.Guards);

    /// <summary>Registers the request with <c>LockVisits</c>, and proposes it on the leader.</summary>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        _visit ??= Node.Locks.Visits.Enter(_acquire.Name, _acquire.Owner, GuardBytes);
        // If an abandoned lease of this owner is being ended, wait for that. Otherwise the owner could be told that it
        // holds the lock by that lease.
        await _visit.Admitted;
        // After a pause of the node, the client may have disconnected long ago.
        request.Aborted.ThrowIfCancellationRequested();
        // Work is the number of bytes that the write costs. Joining the queue rewrites the lock's row with all waiters.
        request.Cost.MeasureAnew(_acquire.Queue ? Node.Locks.Visits.BytesOfQueue(_acquire.Name) : 0);

        // A holder that asks again is renewing, so its lease must last while this write waits behind others. After a
        // timeout, it must last for the retry.
        return HeldLease() is { } lease
            ? await Node.Leases.DelayExpiryAsync(
                lease,
                () => base.DecideAsync(request, key, deadline),
                decision => decision.Proposal is Proposal.Unknown || GrantedLease(decision) == lease
            )
            : await base.DecideAsync(request, key, deadline);
    }

    private static long? GrantedLease(Decision decision) =>
        decision.Proposal is Proposal.Done done
        && (done.Outcome is Outcome.Replayed replayed ? replayed.First : done.Outcome)
            is Outcome.Transacted { Results: [OperationResult.LockHeld held] }
            ? held.Lease
            : null;

    private long? HeldLease()
    {
        using var rows = Node.Store.Read();
        var row = rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(_acquire.Name), rows.Position.Revision);
        return row is not null && LockRow.Read(row.Value.Span).Holder is { } holder && holder.Owner == _acquire.Owner
            ? holder.Lease
            : null;
    }

    /// <summary>Builds the transaction, unless the memory for guards or for leases is used up.</summary>
    public override Plan Prepare(RequestContext request)
    {
        _revisionAtPrepare = Node.Store.Applied.Revision;
        var memory = Node.WriteMemoryLimits;
        return (memory.RejectGuards(Node.Store, _acquire) ?? memory.RejectLease(request, _acquire.Name)) is { } full
            ? Plan.Reject(full)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(_acquire)));
    }

    /// <summary>
    /// Whether a retry runs again instead of getting the outcome that is stored under its idempotency key. It does,
    /// unless the first attempt got the lock.
    /// </summary>
    /// <remarks>
    /// Trying again is safe, because an owner acquires a lock only once. An owner that was rejected, or whose wait
    /// timed out, may get the lock now.
    /// </remarks>
    protected override bool IgnoresReplay(Outcome first) =>
        first is not Outcome.Transacted { Results: [OperationResult.LockHeld] };

    /// <summary>
    /// Turns the outcome into the result: this owner holds the lock (<c>LockHeld</c>), another owner holds it
    /// (<c>LockTaken</c>), or this owner waits in its queue (<c>LockQueued</c>).
    /// </summary>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        Expect.That(outcome is Outcome.Transacted { Results.Length: 1 }, "a lock is taken by one operation");
        switch (((Outcome.Transacted)outcome).Results[0])
        {
            case OperationResult.LockHeld held:
                return new Result.Pending(ConfirmAsync(held, outcome.Revision));
            case OperationResult.LockTaken taken:
                return RejectTaken(taken, outcome.Revision);
            case OperationResult.LockQueued queued:
                return new Result.Pending(WaitAsync(queued));
            default:
                throw Expect.Unhandled(outcome);
        }
    }

    /// <summary>The parameter to blame for a failure. Only the number of guards can be out of range.</summary>
    public override string? FieldOf(Outcome.Failed failed) => failed.Kind == FailureKind.OutOfRange ? "guard" : null;

    public void Dispose() => _visit?.Dispose();

    // Waits in the lock's queue until the owner holds the lock, loses its position, or the leader changes.
    private async Task<Result> WaitAsync(OperationResult.LockQueued queued)
    {
        using var limit = new CancellationTokenSource(QueueTimeLeft(), Node.Time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(
            limit.Token,
            _request.Aborted,
            Node.Health.Ending
        );
        try
        {
            switch (await Node.Locks.Queue.WaitAsync(_acquire.Name, _acquire.Owner, expiry.Token))
            {
                case LockWaitResult.Holds granted when _request.Aborted.IsCancellationRequested:
                    return Abandon(granted.Lease);
                case LockWaitResult.Holds granted:
                    // The leader has just decided this, so the response reports no staleness.
                    _request.IsFresh = true;
                    return Held(
                        new OperationResult.LockHeld(granted.Fence, granted.Lease, granted.Since),
                        granted.Ttl,
                        granted.Revision
                    );
                case LockWaitResult.Lost:
                    const string Gone = "the request lost its position in the lock's queue: its lease has ended";
                    _visit?.Responded();
                    return new Result.Rejected(HeldByOther(queued, Node.Store.Applied.Revision, Gone));
                default:
                    // This node no longer leads.
                    return RetryOnNewLeader();
            }
        }
        catch (OperationCanceledException)
        {
            return await LeaveAsync(queued);
        }
    }

    /// <summary>
    /// How long the owner may still wait in the queue. The request keeps some time to leave the queue and respond: half
    /// a second, or a quarter of a short timeout.
    /// </summary>
    private TimeSpan QueueTimeLeft()
    {
        var timeToRespond = TimeSpan.FromTicks(Math.Min(TimeSpan.TicksPerSecond / 2, _request.Options.Wait.Ticks / 4));
        var queueLeft = _maxQueueTime - Elapsed;
        var requestLeft = _request.Options.Wait - timeToRespond;
        var left = queueLeft < requestLeft ? queueLeft : requestLeft;
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>
    /// Handles a change of the leader. The owner keeps its position in the queue, and the request continues on the new
    /// leader.
    /// </summary>
    private Result RetryOnNewLeader()
    {
        // The log already has this request. If it was forwarded, the forwarding node sends it to the new leader.
        _request.RecordPossibleEffect();
        return _request.Options.IsForwarded ? new Result.NotLeader() : Retry();
    }

    private Result.Retry Retry()
    {
        NeedsAnotherAttempt = true;
        return new Result.Retry();
    }

    // Handles a wait that was cancelled: the client is gone, this node stops, or the time is up. The lock may have been
    // granted just before the owner leaves the queue.
    private async Task<Result> LeaveAsync(OperationResult.LockQueued queued)
    {
        if (_request.Aborted.IsCancellationRequested)
        {
            return Abandon(queued.Lease);
        }

        if (Node.Health.Ending.IsCancellationRequested)
        {
            // The owner keeps its position as long as its lease lives, and continues to wait at another node.
            _visit?.Responded();
            return OutcomeUnknown(
                "this node is shutting down; the owner keeps its position in the queue when it retries at another "
                    + "node under the same name"
            );
        }

        // The time is up. Leaving the queue is a write of its own, with the node's default timeout.
        using var deadline = Deadline.Start(Node.Options.Wait, Node);
        switch (await Node.Locks.Exits.LeaveAsync(_acquire.Name, _acquire.Owner, deadline.Token))
        {
            case LockExit.Holds holds:
                return await ConfirmAsync(
                    new OperationResult.LockHeld(holds.Fence, holds.Holder.Lease, holds.Holder.Since),
                    holds.Revision
                );
            case LockExit.Left left:
                _visit?.Responded();
                _request.IsFresh = true;
                var timedOut = HeldByOther(queued, left.Revision, "the lock did not become free in time");
                return new Result.Rejected(timedOut with { Retryable = true });
            default:
                _visit?.Responded();
                return OutcomeUnknown(
                    "the wait timed out, but it is unknown whether the request has left the lock's queue: the same "
                        + "owner may retry, or let its lease expire"
                );
        }
    }

    /// <summary>
    /// Confirms that the owner holds the lock. A lease that was just created needs no check. An earlier lease is
    /// renewed, unless it has expired.
    /// </summary>
    private async Task<Result> ConfirmAsync(OperationResult.LockHeld held, long revision)
    {
        // A new lease can't have expired, so it needs no renewal. The revision that created it shows whether this
        // attempt did. Any other lease is renewed below, which is always safe. That includes the lease in a replay (the
        // stored outcome of an earlier request), because it may have expired since.
        var isNewLease =
            !_request.IsReplayed
            && revision > _revisionAtPrepare
            && (Node.Leases.CreatedOf(held.Lease) ?? held.Lease) == revision;
        if (isNewLease)
        {
            return _request.Aborted.IsCancellationRequested
                ? Abandon(held.Lease)
                : Held(held, TimeSpan.FromMilliseconds(_acquire.TtlMs), revision);
        }

        using var deadline = Deadline.Start(Remaining, Node);
        var response = await Node.Leases.KeepAliveAsync(held.Lease, deadline.Token);
        if (response is LeaseResponse.Ending)
        {
            // The lease has expired and is being ended. Wait for that, and then try again.
            await Node
                .Leases.WhenEnded(held.Lease)
                .WaitAsync(deadline.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        switch (response)
        {
            case LeaseResponse.Alive alive:
                return Held(held, alive.Ttl, revision);
            case LeaseResponse.Absent when _request.IsReplayed:
                return RejectLost(held.Fence);
            case LeaseResponse.Blocked:
                return OutcomeUnknown(LeaseRequests.RenewalBlocked.Detail);
            case var _ when deadline.IsExpired:
                return OutcomeUnknown(
                    "the node could not confirm in time that the lock is still held: the same owner may retry"
                );
            case LeaseResponse.NotLeader:
                return RetryOnNewLeader();
            default:
                // The lease has ended, and the grant with it, so request the lock again.
                return Retry();
        }
    }

    /// <summary>Ends a request whose client is gone, and leaves its lease to the cleanup.</summary>
    private Result.Abandoned Abandon(long lease)
    {
        _visit?.Abandoned(lease);
        return new Result.Abandoned();
    }

    private Result Held(OperationResult.LockHeld held, TimeSpan ttl, long revision)
    {
        if (!_request.IsStillAuthorized)
        {
            // The token lost its rights during the wait. The fence is not revealed, and the lock passes to the next
            // owner.
            _visit?.Abandoned(held.Lease);
            return new Result.Rejected(Authenticator.NoLongerAuthorized);
        }

        _visit?.Responded();
        return new Result.LockHeld(revision, _acquire.Name, _acquire.Owner, held, ttl);
    }

    /// <summary>Rejects an owner that could not be queued, or did not want to wait.</summary>
    private Result.Rejected RejectTaken(OperationResult.LockTaken taken, long revision)
    {
        _visit?.Responded();
        var detail = _acquire.Queue
            ? "the lock is held, and its queue is full"
            : "the lock is held; with wait=30s the request would wait for it";
        var held = LeaseChecks.Held(taken.Holder, taken.Fence, taken.SinceMicros, revision, detail);
        return new Result.Rejected(held with { Retryable = true });
    }

    /// <summary>The error for a wait that has failed. It names the holder from when the wait began.</summary>
    private static Problem HeldByOther(OperationResult.LockQueued queued, long revision, string detail) =>
        LeaseChecks.Held(queued.Holder, queued.Fence, queued.SinceMicros, revision, detail);

    private static Result.Rejected OutcomeUnknown(string detail) =>
        new(new Problem(ProblemCode.CommitTimeout, detail) { Outcome = ProblemOutcome.Unknown, Retryable = true });

    /// <summary>
    /// Rejects a retry whose lock was acquired under its idempotency key and has since been lost. One key acquires a
    /// lock only once.
    /// </summary>
    private Result.Rejected RejectLost(long fence)
    {
        _visit?.Responded();
        _request.DiscardStoredOutcome();
        var (row, revision) = Node.Locks.Queue.Read(_acquire.Name);
        var lost =
            $"the lock was acquired under this idempotency key with fence {fence}, and it is no longer held with "
            + "that fence; retry with another key";
        var problem = row?.Holder is { } holder
            ? LeaseChecks.Held(holder.Owner, row.Fence, holder.Since, revision, lost)
            : new Problem(ProblemCode.Conflict, lost) { Revision = revision };
        return new Result.Rejected(problem with { Field = HeaderNames.IdempotencyKey });
    }
}
