using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// The leader's side of one index's build: it reads all rows, sorts their entries, and hands those out in steps. It
/// holds no view and no history between steps. A new leader sorts again, and skips what the index has.
/// </summary>
/// <param name="start">The rows before this key have their entries.</param>
internal sealed class SortedBuild(NodeServices node, string table, ReadOnlyMemory<byte> start) : IDisposable
{
    /// <summary>Other writes wait while a step is applied. More would also fill the large object heap.</summary>
    public const int EntriesPerStep = 2000;

    private const int BytesPerStep = 256 << 10;

    private readonly EntrySorter _sorter = new(node.Options.Data, (int)node.Budgets.Plan.IndexRun);
    private readonly long _begunAt = node.Store.Applied.Revision;
    private ReadOnlyMemory<byte> _nextRow = start;

    // Null while rows are being read.
    private IEnumerator<IndexEntry>? _sorted;
    private Operation.FillIndex? _step;

    /// <summary>Does a short piece of work. It returns the same step until <see cref="Advance"/>.</summary>
    /// <returns>The step to propose; null if this piece needs none.</returns>
    public Operation.FillIndex? NextStep(long id)
    {
        // The columns must come from the view of the rows, because they can become nullable.
        using var rows = node.Store.Read();
        if (TableIndex.Of(rows, table, rows.Position.Revision).FirstOrDefault(each => each.Id == id) is not { } index)
        {
            return null;
        }

        _sorted ??= ReadRows(rows, index) ? _sorter.Merge().GetEnumerator() : null;
        return _step ??= _sorted is null ? null : TakeEntries(rows, index, _sorted);
    }

    public void Advance() => _step = null;

    public void Dispose()
    {
        _sorted?.Dispose();
        _sorter.Dispose();
    }

    /// <summary>Gives the sorter the next rows, and returns whether they were the last.</summary>
    private bool ReadRows(IRowReader rows, TableIndex index)
    {
        var bytes = 0L;
        var rest = rows.List(table, new(_nextRow, End: default), rows.Position.Revision, descending: false, TryAdd);
        _nextRow = rest.FirstOrDefault()?.Key ?? default;
        return _nextRow.IsEmpty;

        bool TryAdd(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            if (bytes >= Operation.StepIndex.MaxBytes)
            {
                return false;
            }

            bytes += IRowMeter.BytesPerKey + key.Length + value.Length;
            if (index.EntryOf(key, value) is { } entry)
            {
                _sorter.Add(entry, key, value.Length);
            }

            return true;
        }
    }

    private Operation.FillIndex? TakeEntries(IRowReader rows, TableIndex index, IEnumerator<IndexEntry> sorted)
    {
        var revision = rows.Position.Revision;
        var outdated = node.Store.OutdatedEntriesOf(index.Id);
        var entries = new List<IndexEntry>(EntriesPerStep);

        // Applying the step may have to read each row again, so long rows make short steps.
        var (taken, bytes, rowBytes) = (0, 0, 0L);
        while (taken++ < EntriesPerStep && bytes < BytesPerStep && rowBytes < Operation.StepIndex.MaxBytes)
        {
            if (!sorted.MoveNext())
            {
                return new(table, index.Id, revision, [.. entries], IsLast: true);
            }

            var entry = sorted.Current;
            var (key, row) = entry;
            bytes += entry.Length;
            rowBytes += entry.RowBytes;

            // An earlier leader has added entries in this order, so the first missing one ends the search for them.
            var isAdded =
                entries.Count == 0
                && rows.Get(index.Entries, key.Span, revision)?.Value.Span.SequenceEqual(row.Span) == true;
            var isUnchanged = outdated?.IsUnchanged(key.Span, _begunAt) == true;
            if (!isAdded && (isUnchanged || index.IsEntryOf(key.Span, rows.Get(table, row.Span, revision))))
            {
                entries.Add(entry);
            }
        }

        return entries.Count == 0 ? null : new(table, index.Id, revision, [.. entries], IsLast: false);
    }
}
