using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Api;

/// <summary>
/// Releases a lock, or removes an owner from its queue. The request may name the owner, or the fence (the number of the
/// grant), and may also drop the lock's guards (the key prefixes that only its holder may write).
/// </summary>
internal sealed class LockRelease(Operation.ReleaseLock release) : Write
{
    // False while another node decides the release, and this one may take the outcome from its log.
    private bool _isDecidedHere;

    public override int? Part => 0;

    /// <summary>A release ends the holder's lease, and so deletes the rows on it.</summary>
    public override Plan Prepare(RequestContext request) =>
        request.Node.Locks.Queue.Read(release.Name).Row is { Holder: { } holder } row
        && release.MayRelease(row, holder)
        && request.Node.Sites.CheckLease(holder.Lease, isRenewal: false) is { } standby
            ? Plan.Reject(standby)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(release)));

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRelease(request, caller, release.Name, release.DropGuard);

    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        // First remove the waiters whose clients are gone, so that the lock does not pass to one of them.
        await request.Node.Locks.Visits.SkipGoneAsync(release.Name);
        var decision = await base.DecideAsync(request, key, deadline);
        _isDecidedHere = decision.Proposal is not Proposal.NotLeader;
        return decision;
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        switch (outcome)
        {
            case Outcome.Transacted { Results: [OperationResult.LockReleased { Released: true }] }:
                return new Result.LockReleased(outcome.Revision);
            case Outcome.Transacted { Results: [OperationResult.LockReleased] }:
                return new Result.Rejected(
                    new Problem(ProblemCode.Absent, "this lock is not held; nothing changed")
                    {
                        Revision = outcome.Revision,
                    }
                );
            // LockTaken means that the lock is held, but not as the request specifies. If the request's owner waits in
            // the queue, the release ends that wait. Otherwise it is rejected.
            case Outcome.Transacted { Results: [OperationResult.LockTaken] }
                when FindWaiterAt(request, outcome.Revision) is { } queued:
                return _isDecidedHere ? new Result.Pending(LeaveAsync(request, queued)) : Resume(request, queued);
            case Outcome.Transacted { Results: [OperationResult.LockTaken taken] }:
                return new Result.Rejected(
                    LeaseChecks.Held(
                        taken.Holder,
                        taken.Fence,
                        taken.SinceMicros,
                        outcome.Revision,
                        "the lock is held by another owner, or with another fence"
                    ) with
                    {
                        Retryable = false,
                    }
                );
            default:
                throw Expect.Unhandled(outcome);
        }
    }

    /// <summary>
    /// Leaves the queue by ending the waiter's lease, which is also correct if the waiter has since been granted the
    /// lock. The release operation itself does not do this, so this is a second log entry.
    /// </summary>
    private async Task<Result> LeaveAsync(RequestContext request, LockWaiter queued)
    {
        using var deadline = request.StartDeadline();

        // The term 0 means a revocation, which applies in any Raft term, unlike an expiry.
        var end = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([queued.Lease], Term: 0)));

        // Every node rewrites the lock's row with its whole queue, so the write throttle charges that length too.
        request.Cost.MeasureAnew(request.Node.Locks.Visits.BytesOfQueue(release.Name));
        if (await request.Node.WriteThrottle.ProposeAsync(request, end, deadline) is Proposal.Done done)
        {
            return new Result.LockReleased(done.Outcome.Revision);
        }

        request.AbortIfDeposed();
        return new Result.Rejected(
            new Problem(ProblemCode.CommitTimeout, "it is unknown whether the request has left the lock's queue")
            {
                Outcome = ProblemOutcome.Unknown,
                Retryable = true,
            }
        );
    }

    /// <summary>
    /// Continues for a leader that has failed after the first entry. If the second is not in this node's log, the
    /// release is sent again, which is safe because the first changed nothing.
    /// </summary>
    private static Result Resume(RequestContext request, LockWaiter queued)
    {
        using var view = request.ReadRows();
        var revision = view.Position.Revision;
        if (view.Get(SystemTables.Leases, LeaseRecord.KeyOf(queued.Lease), revision) is null)
        {
            return new Result.LockReleased(revision);
        }

        // If only the connection broke, that leader may still commit it.
        request.RecordStep();
        return new Result.Retry();
    }

    /// <summary>
    /// Finds the owner in the queue as of the release's revision, so that a replayed release does not end a later wait.
    /// </summary>
    private LockWaiter? FindWaiterAt(RequestContext request, long revision)
    {
        // Only a plain release by owner can mean leaving the queue. One that names a fence (0 is none) or drops the
        // guard is about the holder.
        if (release is not { Owner: { } owner, Fence: 0, DropGuard: false })
        {
            return null;
        }

        using var view = request.ReadRows();
        var isRetained = revision >= view.OldestRevision && revision <= view.Position.Revision;
        return isRetained && view.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(release.Name), revision) is { } row
            ? LockRow.Read(row.Value.Span).Waiters.FirstOrDefault(waiter => waiter.Owner == owner)
            : null;
    }
}
