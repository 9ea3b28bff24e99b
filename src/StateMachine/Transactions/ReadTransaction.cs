using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

/// <summary>
/// Runs a read-only transaction against one view, with the same result as if it had gone through the log. It runs in
/// steps, so that the caller can yield to other work in between.
/// </summary>
/// <param name="transaction">The transaction, bound to its tables as the view has them.</param>
/// <param name="fences">The locks that the caller says it holds.</param>
/// <param name="view">The rows. They must not be disposed of before the last step.</param>
public sealed class ReadTransaction(Transaction transaction, ImmutableArray<Fence> fences, IRowReader view)
{
    private const int RowsPerStep = 1000;

    /// <summary>What <see cref="Steps"/> yields after a condition, instead of the index of an operation.</summary>
    private const int ConditionStep = -1;

    private readonly ViewLookup _rows = new(view);

    /// <summary>The read budget. Its <c>TryScan</c> counts rows, and returns false once it is exceeded.</summary>
    private readonly ReadAllowance _allowance = new();

    private Outcome? _outcome;

    /// <summary>The outcome, available after the last step.</summary>
    public Outcome Outcome =>
        _outcome
        ?? throw new ExpectationException("a transaction's outcome is not available before its last step is done");

    public long RowsScanned => _allowance.RowsScanned;

    /// <summary>The approximate size of its response so far, in bytes.</summary>
    public long Bytes => _allowance.Bytes;

    /// <summary>How many bytes of single rows it has read, for its conditions too.</summary>
    public long BytesFound => _rows.BytesFound;

    /// <summary>Runs the transaction, yielding after each step.</summary>
    /// <returns>For each step, the index of its operation in the branch; -1 for the conditions.</returns>
    public IEnumerable<int> Steps()
    {
        var revision = view.Position.Revision;
        if (FindLostLock(revision) is { } fenced)
        {
            _outcome = fenced;
            yield break;
        }

        var succeeded = true;
        foreach (var condition in transaction.If)
        {
            succeeded = ConditionEvaluation.IsTrue(condition, _rows);
            if (!succeeded)
            {
                break;
            }

            yield return ConditionStep;
        }

        var branch = succeeded ? transaction.Then : transaction.Else;
        var results = ImmutableArray.CreateBuilder<OperationResult>(branch.Length);
        foreach (var operation in branch)
        {
            // results.Count is the index of this operation.
            OperationResult? result = null;
            foreach (var step in Run(operation))
            {
                result = step;
                yield return results.Count;
            }

            // The transaction has scanned too many rows, or its response is too long.
            if (_allowance.Overspent() is { } why)
            {
                _outcome = new Outcome.Failed(revision, why.Kind, results.Count, why.Detail, InElse: !succeeded);
                yield break;
            }

            results.Add(result!);
        }

        _outcome = new Outcome.Transacted(revision, succeeded, results.MoveToImmutable());
    }

    /// <summary>The rejection for the first lock that the caller does not hold; null if it holds all.</summary>
    private Outcome.Fenced? FindLostLock(long revision)
    {
        foreach (var fence in fences)
        {
            var currentFence = CurrentFence(fence.Lock);
            if (currentFence != fence.Number)
            {
                return new Outcome.Fenced(revision, fence.Lock, currentFence);
            }
        }

        return null;
    }

    /// <summary>The fence of a lock's current holder; 0 if nobody holds it.</summary>
    private long CurrentFence(string name) =>
        _rows.Find(SystemTables.Locks, Encoding.UTF8.GetBytes(name)) is { } row
            ? LockRules.CurrentFence(row.Value.Span)
            : 0;

    /// <summary>
    /// The steps of an operation. Each yields null, except the last, which yields the result. That result is incomplete
    /// if the read budget was exceeded.
    /// </summary>
    private IEnumerable<OperationResult?> Run(Operation operation) =>
        operation switch
        {
            Operation.Get get => [Get(get)],
            Operation.Range { CountOnly: true } range => Count(range),
            Operation.Range range => Range(range),
            _ => throw new ExpectationException($"{operation.GetType().Name} is not a read operation"),
        };

    private OperationResult.Got Get(Operation.Get get)
    {
        var row = _rows.Find(get.Table, get.Key.Span);
        _allowance.Spend(row);
        return new OperationResult.Got(row);
    }

    private IEnumerable<OperationResult?> Count(Operation.Range range)
    {
        var rest = new KeyRange(range.Start, range.End);

        // The count index gives the result in one step.
        if (view.CountFromIndex(range.Table, rest, view.Position.Revision) is { } total)
        {
            _ = _allowance.TryScan(total);
            yield return new OperationResult.Ranged([], total, More: false);
            yield break;
        }

        // Without it, count the rows in batches. Each call narrows the rest to the keys that are not counted yet.
        var count = 0L;
        while (true)
        {
            var counted = view.Count(range.Table, ref rest, view.Position.Revision, RowsPerStep);
            count += counted;
            var isWithinBudget = _allowance.TryScan(counted);
            var isLastBatch = counted < RowsPerStep;
            if (!isWithinBudget || isLastBatch)
            {
                yield return new OperationResult.Ranged([], count, More: false);
                yield break;
            }

            yield return null;
        }
    }

    private IEnumerable<OperationResult?> Range(Operation.Range range)
    {
        var found = ImmutableArray.CreateBuilder<Row>();
        var more = false;
        var keys = new KeyRange(range.Start, range.End);
        foreach (var row in view.Range(range.Table, keys, view.Position.Revision, range.Descending))
        {
            var returned = range.KeysOnly ? row with { Value = default } : row;
            // A row beyond the limit shows that there are more.
            more = found.Count == range.Limit;
            if (more || !_allowance.TryScan(returned))
            {
                break;
            }

            found.Add(returned);
            yield return null;
        }

        yield return new OperationResult.Ranged(found.ToImmutable(), found.Count, more);
    }

    private sealed class ViewLookup(IRowReader view) : IRowLookup
    {
        public RowMetadata GetMetadata(string table, ReadOnlySpan<byte> key) =>
            Find(table, key) is { } row
                ? new RowMetadata(row.Revision, row.Created, row.Version, row.Lease)
                : RowMetadata.None;

        public long BytesFound { get; private set; }

        public Row? Find(string table, ReadOnlySpan<byte> key)
        {
            var row = view.Get(table, key, view.Position.Revision);
            BytesFound += row?.Value.Length ?? 0;
            return row;
        }

        public IEnumerable<Row> Scan(string table, KeyRange range, bool descending, bool withValues) =>
            view.Range(table, range, view.Position.Revision, descending);
    }
}
