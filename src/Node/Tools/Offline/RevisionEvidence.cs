using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Measures how well the transactions after a skipped entry fit one guess at its number of revisions. A failure proves
/// nothing, because clients often lose races. But even the loser names a revision, lease or fence that once existed.
/// </summary>
/// <param name="unknownUpTo">The revisions up to this one may have written any row.</param>
internal sealed class RevisionEvidence(long unknownUpTo)
{
    private readonly HashSet<long> _granted = [];
    private readonly HashSet<long> _confirmed = [];

    /// <summary>How many of the numbers that the transactions name have existed. Retries count once.</summary>
    public int Confirmed => _confirmed.Count;

    /// <summary>What each transaction did, without its revisions, for comparison with another guess.</summary>
    public List<string> Outcomes { get; } = [];

    /// <summary>False for an entry with only plain writes, for which all guesses are alike.</summary>
    public static bool MayDependOnRevisions(ReadOnlySpan<byte> entry)
    {
        var reader = EntryCodec.ReadTransactions(entry);
        while (reader.Next(out var transaction))
        {
            if (
                transaction.Kind is CommandKind.Transaction or CommandKind.Clear
                || transaction.Envelope?.Fences is [_, ..]
                || transaction.When.Kind != PreconditionKind.None
            )
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Examines an entry that has just been applied to <paramref name="rows"/>.</summary>
    public void Add(RowStore rows, ReadOnlySpan<byte> entry, IReadOnlyList<Outcome> outcomes)
    {
        if (entry.IsEmpty)
        {
            return;
        }

        using var view = rows.Read();
        var reader = EntryCodec.ReadTransactions(entry);
        for (var at = 0; at < outcomes.Count && reader.Next(out var transaction); at++)
        {
            var outcome = outcomes[at];
            foreach (var fence in transaction.Envelope?.Fences ?? [])
            {
                // No result shows the grant to a waiter, but its accepted writes do.
                _granted.Add(outcome is Outcome.Fenced fenced ? fenced.Fence : fence.Number);
                CheckGrants([fence.Number]);
            }

            foreach (var revision in transaction.When.ToPrecondition().Revisions)
            {
                CheckRow(view, Encoding.UTF8.GetString(transaction.Table), transaction.Key, revision);
            }

            if ((transaction.Transaction ?? transaction.Clearing?.First) is { } full)
            {
                foreach (var (table, revision) in full.Requires)
                {
                    CheckRow(view, SystemTables.Tables, Encoding.UTF8.GetBytes(table), revision);
                }

                Check(view, full.If, full.Then.Concat(full.Else));
            }

            Outcomes.Add(
                outcome is Outcome.Transacted done ? AddBranch(done.Succeeded, done.Results) : outcome.GetType().Name
            );
        }
    }

    private static IEnumerable<long> RevisionsOf(Condition condition) =>
        condition switch
        {
            { Comparison: not (Comparison.Equal or Comparison.NotEqual) } => [],
            { Subject: ConditionSubject.Revision or ConditionSubject.Created } => [condition.Number],
            { Subject: ConditionSubject.RevisionIn } => condition
                .Operand.ToArray()
                .Chunk(sizeof(long))
                .Select(bytes => BinaryPrimitives.ReadInt64LittleEndian(bytes)),
            _ => [],
        };

    private void Check(IRowReader view, IEnumerable<Condition> conditions, IEnumerable<Operation> operations)
    {
        foreach (var condition in conditions)
        {
            foreach (var revision in RevisionsOf(condition))
            {
                CheckRow(view, condition.Table, condition.Key.Span, revision);
            }
        }

        foreach (var operation in operations)
        {
            if (operation is Operation.Choose choice)
            {
                Check(view, choice.If, choice.Then.Concat(choice.Else));
            }

            CheckGrants(
                operation switch
                {
                    Operation.Put { Lease.Id: var lease } => [lease],
                    Operation.EndLeases end => end.Ids,
                    Operation.ReleaseLock release => [release.Fence],
                    _ => [],
                }
            );
        }
    }

    private void CheckRow(IRowReader view, string table, ReadOnlySpan<byte> key, long revision)
    {
        var isUnknown = revision <= unknownUpTo || revision < view.OldestRevision;
        if (isUnknown || (revision <= view.Position.Revision && view.Get(table, key, revision)?.Revision == revision))
        {
            _confirmed.Add(revision);
        }
    }

    private void CheckGrants(IEnumerable<long> ids) =>
        _confirmed.UnionWith(ids.Where(id => id <= unknownUpTo || _granted.Contains(id)));

    /// <summary>Records the leases and fences that a branch has granted, and describes what it did.</summary>
    private string AddBranch(bool succeeded, IEnumerable<OperationResult> results)
    {
        var text = new StringBuilder(succeeded ? "then" : "else");
        foreach (var result in results)
        {
            long[] ids = result switch
            {
                OperationResult.LeaseGranted lease => [lease.Id],
                OperationResult.Written row => [row.Lease],
                OperationResult.LockHeld held => [held.Fence, held.Lease],
                OperationResult.LockQueued queued => [queued.Fence, queued.Lease],
                _ => [],
            };
            _granted.UnionWith(ids);
            text.Append(
                result switch
                {
                    OperationResult.Chosen chosen => AddBranch(chosen.Succeeded, chosen.Results),
                    OperationResult.LeasesEnded or OperationResult.LockReleased => result.ToString(),
                    _ => result.GetType().Name,
                }
            );
        }

        return text.ToString();
    }
}
