using RaftCluster.Node.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Takes a lock, or waits for it. Its caller makes the request again and again while <see cref="GoesOn"/> is true.</summary>
internal sealed class LockAcquisition : Write, IDisposable
{
    private readonly RequestContext _request;
    private readonly Operation.AcquireLock _acquire;
    private readonly TimeSpan _wait;
    private readonly TimeSpan _timeLimit;
    private readonly long _begun;
    private LockVisits.Visit? _visit;
    private long _seen;

    public LockAcquisition(RequestContext request, Operation.AcquireLock acquire, TimeSpan wait)
    {
        (_request, _acquire, _wait, _timeLimit) = (request, acquire, wait, request.Options.Wait);
        _begun = request.Node.Time.GetTimestamp();
    }

    /// <summary>Whether the last try ended without a result for the caller.</summary>
    public bool GoesOn { get; private set; }

    private NodeServices Node => _request.Node;

    private long GuardBytes =>
        _acquire.Guards.IsDefault ? 0 : _acquire.Guards.Sum(static guard => guard.Table.Length + guard.Prefix.Length);

    private TimeSpan Elapsed => Node.Time.GetElapsedTime(_begun);

    /// <summary>What is left of the time that the whole request may take.</summary>
    private TimeSpan Left => _timeLimit - Elapsed is { Ticks: > 0 } left ? left : TimeSpan.Zero;

    /// <summary>Begins a try, with the time that is left.</summary>
    public void BeginTry() => (GoesOn, _request.IsReplayed, _request.Options.Wait) = (false, false, Left);

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.OfLock(caller, _acquire.Name, _acquire.Guards);

    /// <inheritdoc/>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        _visit ??= Node.LockVisits.Enter(_acquire.Name, _acquire.Owner, GuardBytes);
        await _visit.Admitted;
        // A node that was paused finds requests whose clients have long gone elsewhere.
        request.Aborted.ThrowIfCancellationRequested();
        request.Work = _acquire.Queue ? Node.LockVisits.BytesOfQueue(_acquire.Name) : 0;
        return await base.DecideAsync(request, key, deadline);
    }

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request)
    {
        _seen = Node.Store.Applied.Revision;
        var memory = Node.MemoryForWrites;
        return (memory.RefuseGuards(Node.Store, _acquire) ?? memory.RefuseLease(request, _acquire.Name)) is { } full
            ? Plan.Refuse(full)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(_acquire)));
    }

    /// <inheritdoc/>
    /// <remarks>An owner takes a lock once, however often it asks; who was refused, or waited in vain, may have it by now.</remarks>
    protected override bool IsTriedAnew(Outcome first) => first is not Outcome.Transacted { Results: [OperationResult.LockHeld] };

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        Invariant.Holds(outcome is Outcome.Transacted { Results.Length: 1 }, "a lock is taken by one operation");
        switch (((Outcome.Transacted)outcome).Results[0])
        {
            case OperationResult.LockHeld held:
                return new Result.Pending(ConfirmAsync(held, outcome.Revision));
            case OperationResult.LockTaken taken:
                _visit?.Answered();
                return new Result.Refused(LeaseChecks.Held(
                    taken.Holder,
                    taken.Fence,
                    taken.SinceMicros,
                    outcome.Revision,
                    _acquire.Queue ? "the lock is held, and its queue is full" : "the lock is held; with wait=30s the request would wait for it") with
                { Retryable = true });
            case OperationResult.LockQueued queued:
                return new Result.Pending(WaitAsync(queued));
            default:
                throw new InvariantException($"no answer for {outcome}");
        }
    }

    /// <inheritdoc/>
    public override string? FieldOf(Outcome.Failed failed) => failed.Kind == FailureKind.OutOfRange ? "guard" : null;

    /// <inheritdoc/>
    public void Dispose() => _visit?.Dispose();

    private async Task<Result> WaitAsync(OperationResult.LockQueued queued)
    {
        // Something is kept back for leaving the queue in time, and saying so.
        var reserve = TimeSpan.FromTicks(Math.Min(TimeSpan.TicksPerSecond / 2, _request.Options.Wait.Ticks / 4));
        var (own, whole) = (_wait - Elapsed, _request.Options.Wait - reserve);
        var left = own < whole ? own : whole;
        using var limit = new CancellationTokenSource(left > TimeSpan.Zero ? left : TimeSpan.Zero, Node.Time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _request.Aborted, Node.Health.Ending);
        try
        {
            switch (await Node.LockQueue.WaitAsync(_acquire.Name, _acquire.Owner, expiry.Token))
            {
                case LockTurn.Holds turn when _request.Aborted.IsCancellationRequested:
                    return Abandon(turn.Lease);
                case LockTurn.Holds turn:
                    _request.IsFresh = true;
                    return Held(new OperationResult.LockHeld(turn.Fence, turn.Lease, turn.Since), turn.Term, turn.Revision);
                case LockTurn.Lost:
                    _visit?.Answered();
                    return new Result.Refused(LeaseChecks.Held(
                        queued.Holder, queued.Fence, queued.SinceMicros, Node.Store.Applied.Revision, "the position in the queue is gone: its lease has ended"));
                default:
                    return GoOn();
            }
        }
        catch (OperationCanceledException)
        {
            return await LeaveAsync(queued);
        }
    }

    /// <summary>Another leads: the place is kept there.</summary>
    private Result GoOn()
    {
        if (_request.Options.IsForwarded)
        {
            return new Result.NotLeader();
        }

        _request.MayBeDone = true;
        return Again();
    }

    private Result.Again Again()
    {
        GoesOn = true;
        return new Result.Again();
    }

    private async Task<Result> LeaveAsync(OperationResult.LockQueued queued)
    {
        if (_request.Aborted.IsCancellationRequested)
        {
            return Abandon(queued.Lease);
        }

        if (Node.Health.Ending.IsCancellationRequested)
        {
            // The place is kept, as long as its lease lives: the owner goes on waiting at another node.
            _visit?.Answered();
            return new Result.Refused(new Problem(
                ProblemCode.CommitTimeout, "this node stops; the owner keeps its position in the queue when it retries at another node under the same name")
            { Outcome = ProblemOutcome.Unknown, Retryable = true });
        }

        using var deadline = Deadline.Start(Node.Options.Wait, Node.Time);
        switch (await Node.LockExits.LeaveAsync(_acquire.Name, _acquire.Owner, deadline.Token))
        {
            case LockExit.Holds holds:
                return await ConfirmAsync(new OperationResult.LockHeld(holds.Fence, holds.Holder.Lease, holds.Holder.Since), holds.Revision);
            case LockExit.Left left:
                _visit?.Answered();
                _request.IsFresh = true;
                return new Result.Refused(LeaseChecks.Held(
                    queued.Holder, queued.Fence, queued.SinceMicros, left.Revision, "the lock did not become free in time") with
                { Retryable = true });
            default:
                _visit?.Answered();
                return new Result.Refused(new Problem(
                    ProblemCode.CommitTimeout,
                    "the wait timed out, but it is unknown whether the queue was left: the same owner may retry, or its lease ends")
                { Outcome = ProblemOutcome.Unknown, Retryable = true });
        }
    }

    /// <summary>
    /// The owner holds it: by a lease that was made just now, or by one that it had before, which this request keeps alive, if
    /// it is not over.
    /// </summary>
    private async Task<Result> ConfirmAsync(OperationResult.LockHeld held, long revision)
    {
        // A lease's id is the revision that made it. What was kept of an earlier request proves nothing, on a leader that is behind either.
        if (!_request.IsReplayed && held.Lease == revision && held.Lease > _seen)
        {
            return _request.Aborted.IsCancellationRequested
                ? Abandon(held.Lease)
                : Held(held, TimeSpan.FromMilliseconds(_acquire.TtlMs), revision);
        }

        using var deadline = Deadline.Start(Left, Node.Time);
        var answer = await Node.Leases.KeepAliveAsync(held.Lease, deadline.Token);
        if (answer is LeaseAnswer.Ending)
        {
            // Its time was over, and its end is under way: whose the lock is after that is decided anew.
            await Node.Leases.WhenEnded(held.Lease).WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        switch (answer)
        {
            case LeaseAnswer.Alive alive:
                return Held(held, alive.Term, revision);
            case LeaseAnswer.Absent when _request.IsReplayed:
                return RefuseLost(held.Fence);
            case var _ when deadline.IsOver:
                return new Result.Refused(new Problem(
                    ProblemCode.CommitTimeout, "the node could not confirm in time that the lock is still held: the same owner may retry")
                { Outcome = ProblemOutcome.Unknown, Retryable = true });
            case LeaseAnswer.NotLeader:
                return GoOn();
            default:
                return Again();
        }
    }

    private Result.Abandoned Abandon(long lease)
    {
        _visit?.Abandoned(lease);
        return new Result.Abandoned();
    }

    private Result Held(OperationResult.LockHeld held, TimeSpan ttl, long revision)
    {
        if (!_request.IsStillAdmitted)
        {
            // Its token has ended while it waited. Nobody learns the fence, and the lock passes on.
            _visit?.Abandoned(held.Lease);
            return new Result.Refused(Authenticator.Over);
        }

        _visit?.Answered();
        return new Result.LockHeld(revision, _acquire.Name, _acquire.Owner, held, ttl);
    }

    /// <summary>What was taken under the request's key is over. One key is good for one holding: another is not begun.</summary>
    private Result.Refused RefuseLost(long fence)
    {
        _visit?.Answered();
        _request.IsReplayed = false;
        var (row, revision) = Node.LockQueue.Look(_acquire.Name);
        var lost = $"the lock was acquired under this key with fence {fence}, and it is no longer held with that fence; retry with another key";
        var problem = row?.Holder is { } holder
            ? LeaseChecks.Held(holder.Owner, row.Fence, holder.Since, revision, lost)
            : new Problem(ProblemCode.Conflict, lost) { Revision = revision };
        return new Result.Refused(problem with { Field = HeaderNames.IdempotencyKey });
    }
}
