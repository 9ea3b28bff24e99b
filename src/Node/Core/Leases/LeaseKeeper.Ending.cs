using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>Proposes the end of leases whose time is over.</content>
public sealed partial class LeaseKeeper
{
    private async Task EndDueAsync(Tenure tenure)
    {
        while (true)
        {
            await tenure.WaitForDueAsync().ConfigureAwait(false);
            while (TakeDue(tenure) is { Count: > 0 } due)
            {
                foreach (var together in due.Count == 1 ? [due] : Divide(due))
                {
                    await EndAsync(tenure, together).ConfigureAwait(false);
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
        await foreach (var lease in tenure.Postponed.Reader.ReadAllAsync(tenure.Over).ConfigureAwait(false))
        {
            var steps = new LargeLeases(_consensus, _store, Budget);
            for (var room = long.MaxValue; IsEnding(tenure, lease);)
            {
                var answer = await TryEndAsync(tenure, [lease], steps, room).ConfigureAwait(false);
                if (answer is Proposal.NoRoom { Most: { } most } && most / 2 < room)
                {
                    // Use half of it, because each step leaves less space.
                    room = most / 2;
                }
                else if (answer is not Proposal.Done)
                {
                    room = long.MaxValue;
                    await Task.Delay(Pause, _time, tenure.Over).ConfigureAwait(false);
                }
            }
        }
    }

    private bool IsEnding(Tenure tenure, DueLease lease)
    {
        lock (_gate)
        {
            return !tenure.IsOver && tenure.Book.IsEnding(lease);
        }
    }

    private List<DueLease> TakeDue(Tenure tenure)
    {
        lock (_gate)
        {
            var due = tenure.IsOver ? [] : tenure.Book.TakeDue(Now, MostAtOnce);
            Arm();
            return due;
        }
    }

    /// <summary>
    /// Splits leases into groups of at most <see cref="LeaseRecord.MaximumRows"/> rows. A single lease may exceed that.
    /// </summary>
    /// <remarks>Rows count by the memory that their removal takes, so a long key counts as several.</remarks>
    private List<List<DueLease>> Divide(List<DueLease> leases)
    {
        var parts = new List<List<DueLease>>();
var memory = 0L;
        using var view = _store.Read();
        foreach (var lease in leases)
        {
            var own = view.RowsOfLease(lease.Id).Take(LeaseRecord.MaximumRows)
                .Sum(static row => RemovalMemory.OfLeasedRow(row.Key.Length));
            if (parts.Count == 0 || memory + own > LargeLeases.Step)
            {
                parts.Add([]);
                memory = 0;
            }

            parts[^1].Add(lease);
            memory += own;
        }

        return parts;
    }

    /// <summary>Proposes the end of leases, and retries until the outcome is known.</summary>
    private async Task EndAsync(Tenure tenure, List<DueLease> leases)
    {
        var steps = new LargeLeases(_consensus, _store, Budget);
        while (leases.Count > 0)
        {
            switch (await TryEndAsync(tenure, leases, steps, room: long.MaxValue).ConfigureAwait(false))
            {
                case Proposal.Done:
                    return;
                case Proposal.NoRoom when leases is [var alone]:
                    _ = tenure.Postponed.Writer.TryWrite(alone);
                    return;
                case Proposal.NoRoom:
                    await EndAsync(tenure, leases[..(leases.Count / 2)]).ConfigureAwait(false);
                    leases = leases[(leases.Count / 2)..];
                    break;
                case Proposal.NotLeader or Proposal.Overloaded or Proposal.TooNew:
                    // The end is certainly in no log, so a keep-alive still counts until the next attempt.
                    lock (_gate)
                    {
                        tenure.Book.PutBack(leases, Now + Pause);
                        Arm();
                    }

                    return;
                default:
                    await Task.Delay(Pause, _time, tenure.Over).ConfigureAwait(false);
                    lock (_gate)
                    {
                        leases.RemoveAll(lease => !tenure.Book.IsEnding(lease));
                    }

                    break;
            }
        }
    }

    /// <param name="tenure">This term's state.</param>
    /// <param name="leases">The leases.</param>
    /// <param name="steps">Removes the rows of a single lease that is too large.</param>
    /// <param name="room">The <see cref="EntryCost"/> above which a lease is too large.</param>
    private async Task<Proposal> TryEndAsync(Tenure tenure, List<DueLease> leases, LargeLeases steps, long room)
    {
        using var limit = new CancellationTokenSource(ProposalTimeout, _time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, tenure.Over);
        var end = EntryCodec.EncodeTransaction(Transaction.Of(DueLease.End(leases, tenure.Term)));
        var stopped = leases is [var alone]
            ? await steps.TrimAsync(alone.Id, tenure.Term, expiry.Token, room).ConfigureAwait(false)
            : null;
        var answer = stopped
            ?? await _consensus.ProposeAsync(end, Durability.Quorum, expiry.Token).ConfigureAwait(false);
        if (answer is Proposal.Done)
        {
            lock (_gate)
            {
                leases.ForEach(lease => tenure.Ended(lease.Id, lease.Created));
            }
        }

        return answer is Proposal.NoRoom ? answer : steps.Conclude(answer);
    }
}
