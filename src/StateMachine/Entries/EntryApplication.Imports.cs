using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part replays the revisions of another store, in their order.
// One request carries the writes of many revisions, and BeginsRevision marks the first write of each. Transact runs one
// transaction, and writes it to the store (_rows) as one revision.
internal sealed partial class EntryApplication
{
    /// <summary>
    /// Applies the operations as a sequence of transactions, one for each revision that they had in the other store.
    /// It stops at the first that fails.
    /// </summary>
    /// <returns>
    /// The results of the revisions before the first failed one; or the failure, if the very first revision failed.
    /// </returns>
    private Outcome Import(
        ref AppliedPosition position,
        ImmutableArray<Operation> operations,
        ReadOnlySpan<Fence> fences
    )
    {
        var results = ImmutableArray.CreateBuilder<OperationResult>(operations.Length);
        while (results.Count < operations.Length)
        {
            // Each operation has one result, so the next revision starts at results.Count. Find its end.
            var start = results.Count;
            var end = start + 1;
            while (end < operations.Length && operations[end] is not Operation.Import { BeginsRevision: true })
            {
                end++;
            }

            // With isLast false, the writes are visible to the lookups of the revisions that follow.
            _rows.Begin(isLast: false);
            var outcome = Transact(ref position, Transaction.Of(operations.AsSpan()[start..end]), fences);
            if (outcome is Outcome.Transacted done)
            {
                results.AddRange(done.Results);
            }
            else if (results.Count == 0)
            {
                return outcome;
            }
            else
            {
                break;
            }
        }

        return new Outcome.Transacted(position.Revision, Succeeded: true, results.ToImmutable());
    }
}
