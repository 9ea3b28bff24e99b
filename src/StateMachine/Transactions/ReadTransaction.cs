using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

/// <summary>
/// A transaction that only reads, answered from one view of the rows: with what it would answer if it went through the log. It goes in
/// steps, so that its caller can let others go first between two.
/// </summary>
/// <param name="transaction">The transaction, bound to its tables as the view has them.</param>
/// <param name="fences">The locks that the caller says it holds.</param>
/// <param name="view">The rows. They must not be disposed of before the last step.</param>
public sealed class ReadTransaction(Transaction transaction, ImmutableArray<Fence> fences, IRowReader view)
{
    /// <summary>How many rows a step counts at most.</summary>
    private const int RowsOfStep = 1000;

    private readonly ViewLookup _rows = new(view);
    private readonly ReadAllowance _allowance = new();
    private Outcome? _outcome;

    /// <summary>What came of it, after the last step.</summary>
    public Outcome Outcome => _outcome ?? throw new InvariantException("a transaction has an outcome when its last step is done");

    /// <summary>How many rows its ranges have gone through.</summary>
    public long Walked => _allowance.Walked;

    /// <summary>About how many bytes it answers with so far.</summary>
    public long Bytes => _allowance.Bytes;

    /// <summary>How many bytes of single rows it has read, for its conditions too.</summary>
    public long BytesFound => _rows.BytesFound;

    /// <summary>Does it: each item is a step that was done.</summary>
    /// <returns>The number of the branch's operation that each belongs to; -1 for the conditions.</returns>
    public IEnumerable<int> Steps()
    {
        var revision = view.Position.Revision;
        foreach (var fence in fences)
        {
            if (HoldersFence(fence.Lock) is var holders && holders != fence.Number)
            {
                _outcome = new Outcome.Fenced(revision, fence.Lock, holders);
                yield break;
            }
        }

        var succeeded = true;
        foreach (var condition in transaction.If)
        {
            succeeded = ConditionEvaluation.IsTrue(condition, _rows);
            if (!succeeded)
            {
                break;
            }

            yield return -1;
        }

        var branch = succeeded ? transaction.Then : transaction.Else;
        var results = ImmutableArray.CreateBuilder<OperationResult>(branch.Length);
        foreach (var operation in branch)
        {
            OperationResult? result = null;
            foreach (var step in Do(operation))
            {
                result = step;
                yield return results.Count;
            }

            if (_allowance.Overspent() is { } why)
            {
                _outcome = new Outcome.Failed(revision, why.Kind, results.Count, why.Detail, InElse: !succeeded);
                yield break;
            }

            results.Add(result!);
        }

        _outcome = new Outcome.Transacted(revision, succeeded, results.MoveToImmutable());
    }

    private long HoldersFence(string name) =>
        _rows.Find(SystemTables.Locks, Encoding.UTF8.GetBytes(name)) is { } row ? LockRules.HoldersFence(row.Value.Span) : 0;

    /// <summary>The steps of an operation: the last one has its result, unless too much was asked for.</summary>
    private IEnumerable<OperationResult?> Do(Operation operation) => operation switch
    {
        Operation.Get get => [Get(get)],
        Operation.Range { CountOnly: true } range => Count(range),
        Operation.Range range => Range(range),
        _ => throw new InvariantException($"{operation.GetType().Name} is no read"),
    };

    private OperationResult.Got Get(Operation.Get get)
    {
        var row = _rows.Find(get.Table, get.Key.Span);
        _allowance.Spend(row);
        return new OperationResult.Got(row);
    }

    private IEnumerable<OperationResult?> Count(Operation.Range range)
    {
        var (rest, count) = (new KeyRange(range.Start, range.End), 0L);
        var all = view.CountAtOnce(range.Table, rest, view.Position.Revision);
        while (true)
        {
            var step = all ?? view.Count(range.Table, ref rest, view.Position.Revision, RowsOfStep);
            count += step;
            if (!_allowance.Walk(step) || all is not null || step < RowsOfStep)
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
        foreach (var row in view.Range(range.Table, new KeyRange(range.Start, range.End), view.Position.Revision, range.Descending))
        {
            var shown = range.KeysOnly ? row with { Value = default } : row;
            more = found.Count == range.Limit;
            if (more || !_allowance.Walk(shown))
            {
                break;
            }

            found.Add(shown);
            yield return null;
        }

        yield return new OperationResult.Ranged(found.ToImmutable(), found.Count, more);
    }

    /// <summary>The rows of the view.</summary>
    private sealed class ViewLookup(IRowReader view) : IRowLookup
    {
        public RowMetadata Look(string table, ReadOnlySpan<byte> key) =>
            Find(table, key) is { } row ? new RowMetadata(row.Revision, row.Created, row.Version, row.Lease) : RowMetadata.None;

        public long BytesFound { get; private set; }

        public Row? Find(string table, ReadOnlySpan<byte> key)
        {
            var row = view.Get(table, key, view.Position.Revision);
            BytesFound += row?.Value.Length ?? 0;
            return row;
        }

        public IEnumerable<Row> Walk(string table, KeyRange range, bool descending, bool withValues) =>
            view.Range(table, range, view.Position.Revision, descending);
    }
}
