using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// Proposes the end of expired leases, on the leader. Ending a lease deletes its rows, which needs disk space, because
/// the history keeps them. Leases normally end in batches. A batch that the disk has no space for is halved, and a
/// single lease that still does not fit is postponed: a second loop removes its rows in steps. A
/// <see cref="Tenure"/> holds the lease state for one Raft term in which this node leads, and <c>_gate</c> guards it.
/// <c>Budget</c> is the memory for the keys that one entry removes, and <c>Pause</c> the delay before a retry.
/// </content>
public sealed partial class LeaseService
{
    /// <summary>
    /// Delays the expiry of a lease until a write is decided, and renews it if the result says so. Neither is promised
    /// to a client, so neither waits for the log.
    /// </summary>
    internal async ValueTask<T> DelayExpiryAsync<T>(long id, Func<ValueTask<T>> decide, Func<T, bool> renews)
    {
        Tenure? tenure;
        lock (_gate)
        {
            tenure = _tenure;
            tenure?.Expiries.Undecided.Add(id);
        }

        var isRenewed = false;
        try
        {
            var result = await decide();
            isRenewed = renews(result);
            return result;
        }
        finally
        {
            lock (_gate)
            {
                tenure?.Expiries.Undecided.Remove(id);
                if (isRenewed && tenure is not null)
                {
                    _ = tenure.Loaded.IsCompleted ? tenure.Expiries.KeepAlive(id, Now) : tenure.RenewedEarly.Add(id);
                }
            }
        }
    }

    /// <summary>Ends the leases as they expire, for as long as this node leads in the tenure's term.</summary>
    private async Task EndDueAsync(Tenure tenure)
    {
        while (true)
        {
            await tenure.WaitForDueAsync();
            while (TakeDue(tenure) is { Count: > 0 } due)
            {
                List<List<DueLease>> batches = due.Count == 1 ? [due] : GroupByMemory(due);
                foreach (var batch in batches)
                {
                    await EndAsync(tenure, batch, mayBeInLog: false);
                }
            }
        }
    }

    /// <summary>
    /// Ends the leases whose removal needs more disk space for history than there is, step by step as space is
    /// reclaimed. No other lease waits for them.
    /// </summary>
    private async Task EndPostponedAsync(Tenure tenure)
    {
        await foreach (var lease in tenure.Postponed.Reader.ReadAllAsync(tenure.Cancellation))
        {
            var steps = new LargeLeases(_consensus, _store, Budget);

            // The disk bytes that one step may cost. There is no limit until a rejection names one.
            var maxCost = long.MaxValue;
            while (IsEnding(tenure, lease))
            {
                var response = await TryEndAsync(tenure, [lease], steps, maxCost);
                if (response is Proposal.NoSpace { MaxCost: { } allowedCost } && allowedCost / 2 < maxCost)
                {
                    // If the disk allows 80 MB for an entry, try steps of 40 MB, because each step leaves less space.
                    maxCost = allowedCost / 2;
                }
                else if (response is not Proposal.Done)
                {
                    // No smaller limit was named. Pause, and start again without one.
                    maxCost = long.MaxValue;
                    await Task.Delay(Pause, _time, tenure.Cancellation);
                }
            }
        }
    }

    /// <summary>Whether this node still leads, and the lease still exists and is marked as ending.</summary>
    private bool IsEnding(Tenure tenure, DueLease lease)
    {
        lock (_gate)
        {
            return !tenure.HasEnded && tenure.Expiries.IsEnding(lease);
        }
    }

    /// <summary>
    /// Takes a batch of expired leases, and marks them as ending, so that no keep-alive renews them. It sets the timer
    /// for the next expiry.
    /// </summary>
    private List<DueLease> TakeDue(Tenure tenure)
    {
        lock (_gate)
        {
            var due = tenure.HasEnded ? [] : tenure.Expiries.TakeDue(Now, MaxLeasesPerEntry);
            ScheduleTimer();
            return due;
        }
    }

    /// <summary>
    /// Splits leases into groups that each end in one entry. All keys that an entry removes are in memory together, so
    /// a group may need at most <see cref="LargeLeases.StepMemory"/>. A lease that needs more forms its own group.
    /// </summary>
    private List<List<DueLease>> GroupByMemory(List<DueLease> leases)
    {
        var groups = new List<List<DueLease>>();
        var memory = 0L;
        using var view = _store.Read();
        var ofRows = new LeasedRowMemory(view);
        foreach (var lease in leases)
        {
            var leaseMemory = view.RowsOfLease(lease.Id).Take(LeaseRecord.MaximumRows).Sum(ofRows.Of);
            if (groups.Count == 0 || memory + leaseMemory > LargeLeases.StepMemory)
            {
                groups.Add([]);
                memory = 0;
            }

            groups[^1].Add(lease);
            memory += leaseMemory;
        }

        return groups;
    }

    /// <summary>Proposes the end of leases, and retries until the outcome is known.</summary>
    /// <param name="mayBeInLog">Whether an earlier attempt to end them had an unknown outcome.</param>
    private async Task EndAsync(Tenure tenure, List<DueLease> leases, bool mayBeInLog)
    {
        var steps = new LargeLeases(_consensus, _store, Budget);
        while (leases.Count > 0)
        {
            switch (await TryEndAsync(tenure, leases, steps, maxCost: long.MaxValue))
            {
                case Proposal.Done:
                    return;
                case Proposal.NoSpace when leases is [var alone]:
                    // EndPostponedAsync takes it over, so that it does not hold up the other leases.
                    _ = tenure.Postponed.Writer.TryWrite(alone);
                    return;
                // Together they need too much disk space, so end each half separately.
                case Proposal.NoSpace:
                    await EndAsync(tenure, leases[..(leases.Count / 2)], mayBeInLog);
                    leases = leases[(leases.Count / 2)..];
                    break;
                case Proposal.NotLeader or Proposal.Overloaded or Proposal.TooNew when !mayBeInLog:
                    // The end is certainly in no log, so a keep-alive still counts until the next attempt.
                    lock (_gate)
                    {
                        tenure.Expiries.PutBack(leases, Now + Pause);
                        ScheduleTimer();
                    }

                    return;
                default:
                    // This attempt or an earlier one may still commit, so the leases must not be kept alive. Retry for
                    // those that have not ended meanwhile.
                    mayBeInLog = true;
                    await Task.Delay(Pause, _time, tenure.Cancellation);
                    lock (_gate)
                    {
                        leases.RemoveAll(lease => !tenure.Expiries.IsEnding(lease));
                    }

                    break;
            }
        }
    }

    /// <summary>Makes one attempt to end leases. A single lease that is too large first loses rows in steps.</summary>
    /// <param name="steps">Removes the rows of a single lease that is too large.</param>
    /// <param name="maxCost">The <see cref="EntryCost"/> above which a lease is too large.</param>
    private async Task<Proposal> TryEndAsync(Tenure tenure, List<DueLease> leases, LargeLeases steps, long maxCost)
    {
        using var limit = new CancellationTokenSource(ProposalTimeout, _time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, tenure.Cancellation);
        var end = EntryCodec.EncodeTransaction(Transaction.Of(DueLease.End(leases, tenure.Term)));
        // TrimAsync returns null once the lease is small enough to end, and otherwise the result of the failed step.
        var trimFailure = leases is [var alone]
            ? await steps.TrimAsync(alone.Id, tenure.Term, attempt.Token, maxCost)
            : null;
        var response = trimFailure ?? await _consensus.ProposeAsync(end, Durability.Quorum, attempt.Token);
        if (response is Proposal.Done)
        {
            lock (_gate)
            {
                leases.ForEach(lease => tenure.Ended(lease.Id, lease.Created));
            }
        }
        else
        {
            _consensus.ReportMissedExpiry();
        }

        // If earlier steps have removed rows, a rejection no longer means that nothing was applied, so Conclude turns
        // it into an unknown outcome. NoSpace stays as it is, because the callers then try smaller steps.
        return response is Proposal.NoSpace ? response : steps.Conclude(response);
    }
}
