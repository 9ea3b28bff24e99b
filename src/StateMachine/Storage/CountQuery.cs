using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Counts the rows of a range at a revision, using the <see cref="CountIndex"/>. That index consists of runs: sorted
/// lists of the keys that a span of revisions added or removed. The query sums the runs up to the nearest run boundary,
/// and corrects the sum with the change log between that boundary and the revision. The cost grows with the logarithm
/// of the history, not with the rows or their values.
/// </summary>
/// <remarks>
/// For example, the runs end at revision 2,000 and give 70 rows for the range. If revisions 2,001 to 2,010 insert 5 of
/// its rows and delete 2, the count at revision 2,010 is 73. A row key is a key with its table in front.
/// <para>
/// A clear complicates this. It removes a whole range at once, and does not list the keys, so there is no number to
/// subtract. Instead, everything before it is left out within its range. If revision 2,005 clears the keys from a to m,
/// the runs and the revisions up to 2,004 count only outside a to m, and the later revisions count everywhere.
/// </para>
/// </remarks>
internal sealed class CountQuery
{
    /// <summary>
    /// The maximum number of changes to read from the change log. The index lags further behind only while it is being
    /// rebuilt, and the caller then scans the rows instead.
    /// </summary>
    public const long MaxChanges = 256 << 10;

    private readonly ReadView _view;
    private readonly byte[] _from;
    private readonly byte[] _to;
    private readonly CountBlock _block = new();

    // The clears in the change log that overlap the counted range.
    private readonly List<ClearedRange> _clears = [];

    // The parts of the range that no later run or change has cleared.
    private List<(byte[] From, byte[] To)> _subranges;

    private CountQuery(ReadView view, byte[] from, byte[] to)
    {
        _view = view;
        _from = from;
        _to = to;
        _subranges = [(from, to)];
    }

    /// <summary>Returns the count; null if the index can't provide it.</summary>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">Any revision that the view can still read.</param>
    public static long? Run(ReadView view, byte[] from, byte[] to, long revision) =>
        CountIndex.IsIndexed(RowKey.TableOf(from)) ? new CountQuery(view, from, to).CountAt(revision) : null;

    private long? CountAt(long revision)
    {
        // The cover is the shortest chain of runs from revision 0 to the first run that reaches the revision, or else
        // to the newest run.
        List<CountRun> cover;
        using (var runs = _view.OpenCursor(Family.Meta, CountRun.RunPrefix, CountRun.EndOfPrefix(CountRun.RunPrefix)))
        {
            cover = CountRun.Cover(runs, revision);
        }

        var end = cover.Count == 0 ? 0 : cover[^1].End;

        // Without runs, only a change log that still begins at revision 1 can give the count.
        if (end == 0 && !HasFirstChange())
        {
            return null;
        }

        return end > revision ? CountBackwards(cover, end, revision) : CountForwards(cover, end, revision);
    }

    /// <summary>Counts at a revision before the end of the runs, by subtracting the changes after it.</summary>
    private long? CountBackwards(List<CountRun> cover, long end, long revision)
    {
        var later = SumChanges(revision, end, Pass.FindClears);

        // A clear can't be subtracted, because its keys are unknown, so the caller must scan.
        return later is null || _clears.Count > 0 ? null : SumRuns(cover) - later;
    }

    /// <summary>Counts at a revision at or after the end of the runs, by adding the changes since that end.</summary>
    private long? CountForwards(List<CountRun> cover, long end, long revision)
    {
        // Without clears, which is usual, this one pass over the change log is enough.
        var since = SumChanges(end, revision, Pass.FindClears);
        if (since is not null && _clears.Count > 0)
        {
            // Leave out what the clears have undone: the earlier changes in their ranges, and those ranges of the runs.
            since = SumChanges(end, revision, Pass.SkipClearedChanges);
            _clears.ForEach(clear => ExcludeRange(clear.From, clear.To));
        }

        return since is null ? null : since + SumRuns(cover);
    }

    private bool HasFirstChange()
    {
        using var first = _view.Database.Get(Family.Changes, CountIndex.KeyOfChange(1), _view.ReadOptions);
        return first.Found;
    }

    /// <summary>
    /// The inserts minus the deletes in the revisions above <paramref name="after"/> and up to <paramref name="last"/>;
    /// null if there are too many changes.
    /// </summary>
    private long? SumChanges(long after, long last, Pass pass)
    {
        if (last - after > MaxChanges)
        {
            return null;
        }

        var sum = 0L;
        var remaining = MaxChanges;
        var rowKey = new byte[RowKey.UsualLength];
        using var log = _view.OpenCursor(
            Family.Changes,
            CountIndex.KeyOfChange(after + 1),
            CountIndex.KeyOfChange(last + 1)
        );
        for (var isValid = last > after && log.First(); isValid; isValid = log.Next())
        {
            var record = new ChangeReader(log.Value);
            remaining -= record.Count;
            if (remaining < 0)
            {
                return null;
            }

            while (record.Next())
            {
                if (record.Kind == ChangeOperation.Clear && pass == Pass.FindClears)
                {
                    RecordClear(CountedChanges.RangeOf(record), BinaryPrimitives.ReadInt64BigEndian(log.Key));
                }
                else if (CountedChanges.DeltaOf(record.Kind) is not 0 and var delta)
                {
                    // The delta is 1 for an insert, and -1 for a delete. An update does not change the count.
                    var length = RowKey.Write(ref rowKey, record.Table, record.Key);
                    var key = rowKey.AsSpan(0, length);
                    if (IsInRange(key) && (pass == Pass.FindClears || !WasClearedLater(key, log)))
                    {
                        sum += delta;
                    }
                }
            }
        }

        return sum;
    }

    /// <summary>Adds a clear to <see cref="_clears"/> if it overlaps the counted range.</summary>
    private void RecordClear((byte[] From, byte[] To) range, long revision)
    {
        if (Overlaps(range.From, range.To))
        {
            // Next and Bytes serve the removal of the stored rows, and a count does not use them.
            _clears.Add(new ClearedRange(revision, range.From, range.To, Next: [], Bytes: 0));
        }
    }

    private bool Overlaps(byte[] from, byte[] to) => IsBefore(from, _to) && IsBefore(_from, to);

    private bool IsInRange(ReadOnlySpan<byte> rowKey) => !IsBefore(rowKey, _from) && IsBefore(rowKey, _to);

    /// <summary>Whether a later clear undid a change of a row. The cursor's key is the change's revision.</summary>
    private bool WasClearedLater(ReadOnlySpan<byte> rowKey, Cursor log)
    {
        foreach (var clear in _clears)
        {
            if (clear.Contains(rowKey, BinaryPrimitives.ReadInt64BigEndian(log.Key), lease: 0))
            {
                return true;
            }
        }

        return false;
    }

    // Sums the runs from the newest to the oldest, so that a run's clears hide the earlier runs' keys.
    private long SumRuns(List<CountRun> cover)
    {
        var sum = 0L;
        for (var at = cover.Count - 1; at >= 0; at--)
        {
            var run = cover[at];

            // A run without keys has no blocks to read, but it may still have clears.
            sum += run.Keys == 0 ? 0 : SumSubranges(run);
            foreach (var (from, to) in run.Clears)
            {
                ExcludeRange(from, to);
            }
        }

        return sum;
    }

    private long SumSubranges(CountRun run)
    {
        // The bound keeps a seek from walking on through the tombstones of the runs that this one has replaced.
        var name = run.Name(CountRun.BlockPrefix);
        using var blocks = _view.OpenCursor(Family.Meta, name, CountRun.EndOfPrefix(name));
        return _subranges.Sum(part => SumBefore(blocks, run, part.To) - SumBefore(blocks, run, part.From));
    }

    // The number of keys that a run added, minus those that it removed, before a row key.
    private long SumBefore(Cursor blocks, CountRun run, byte[] rowKey)
    {
        var name = run.Name(CountRun.BlockPrefix);

        // A block is stored under its last key, so this seek finds the only block that can have the row key. If the run
        // has no such block, all of its keys come before the row key.
        if (!blocks.AtOrAfter([.. name, .. rowKey]))
        {
            return run.Sum;
        }

        // A block starts with the sum of the run's earlier blocks.
        var sum = _block.Load(blocks.Value);
        while (_block.Next() && IsBefore(_block.Key, rowKey))
        {
            sum += _block.Delta;
        }

        return sum;
    }

    /// <summary>Removes a cleared range from the subranges that are still counted.</summary>
    private void ExcludeRange(byte[] from, byte[] to)
    {
        if (!Overlaps(from, to))
        {
            return;
        }

        var remaining = new List<(byte[], byte[])>(_subranges.Count + 1);
        foreach (var part in _subranges)
        {
            // Keep what comes before the cleared range, and what comes after it.
            if (IsBefore(part.From, from))
            {
                remaining.Add((part.From, IsBefore(from, part.To) ? from : part.To));
            }

            if (IsBefore(to, part.To))
            {
                remaining.Add((IsBefore(part.From, to) ? to : part.From, part.To));
            }
        }

        _subranges = remaining;
    }

    private static bool IsBefore(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) => one.SequenceCompareTo(other) < 0;

    private enum Pass
    {
        /// <summary>It counts every insert and delete, and adds the clears to <see cref="_clears"/>.</summary>
        FindClears,

        /// <summary>It leaves out the inserts and deletes that one of those clears has undone.</summary>
        SkipClearedChanges,
    }
}
