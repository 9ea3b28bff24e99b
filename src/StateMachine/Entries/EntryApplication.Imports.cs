using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <content>Replays the revisions of another store, in their order.</content>
internal sealed partial class EntryApplication
{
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
            var end = results.Count + 1;
            while (end < operations.Length && operations[end] is not Operation.Import { BeginsRevision: true })
            {
                end++;
            }

            _rows.Begin(isLast: false);
            var outcome = Transact(ref position, Transaction.Of(operations.AsSpan()[results.Count..end]), fences);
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

        return new Outcome.Transacted(position.Revision, true, results.ToImmutable());
    }
}
