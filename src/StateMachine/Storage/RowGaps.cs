namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Remembers ranges of row keys that have many removed rows and no current one, such as the front of a queue, so that
/// lists jump over them. In an index, a stale entry counts as removed. It is only in memory, and changes no result.
/// Thread-safe.
/// </summary>
/// <remarks>
/// A reader finds a gap in its view, which may be old by then. The applying thread reports the inserts from the moment
/// that the gap is added, before they are visible. Later readers look up those in between in the change log.
/// </remarks>
internal sealed class RowGaps
{
    private const int MaxGaps = 256;
    private const int MaxKeyLength = 4 << 10;

    private readonly Lock _gate = new();

    // In key order, and without overlaps.
    private readonly List<Gap> _gaps = [];
    private long _lastInsert;
    private long _uses;

    public void OnInserted(ReadOnlySpan<byte> rowKey, long revision)
    {
        lock (_gate)
        {
            _lastInsert = revision;
            if (FirstEndingAfter(rowKey) is var at && at < _gaps.Count)
            {
                _gaps[at].Fill(rowKey);
            }
        }
    }

    /// <summary>Adds a range whose rows a revision has cleared, apart from those that it has written itself.</summary>
    public void OnCleared(byte[] from, byte[] to, long revision) =>
        Add(from, to, since: revision, checkedUpTo: revision - 1, newest: revision);

    /// <summary>Adds a range that had no row at a revision, which may be older than the view.</summary>
    public void OnFound(ReadView view, byte[] from, byte[] to, long revision) =>
        Add(from, to, since: revision, checkedUpTo: revision, newest: view.Position.Revision);

    /// <summary>The parts of a range that may have rows at a view's revision, in key order.</summary>
    public List<(byte[] From, byte[] To)> PartsOf(ReadView view, byte[] from, byte[] to)
    {
        List<(byte[], byte[])> parts = [];
        foreach (var gap in Overlapping(from, to))
        {
            if (gap.Since > view.Position.Revision || !TryCatchUp(gap, view))
            {
                continue;
            }

            lock (_gate)
            {
                gap.LastUse = ++_uses;
                Skip(gap.From, gap.FilledFrom);
                Skip(gap.FilledTo, gap.To);
            }
        }

        AddPartUpTo(to);
        return parts;

        void Skip(byte[] start, byte[] end)
        {
            if (IsBefore(start, end) && IsBefore(from, end) && IsBefore(start, to))
            {
                AddPartUpTo(start);
                from = end;
            }
        }

        void AddPartUpTo(byte[] end)
        {
            if (IsBefore(from, end))
            {
                parts.Add((from, end));
            }
        }
    }

    private static bool IsBefore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> other) => key.SequenceCompareTo(other) < 0;

    private void Add(byte[] from, byte[] to, long since, long checkedUpTo, long newest)
    {
        lock (_gate)
        {
            // While a long scan runs, other readers find newer gaps at its ends. The part between them is still news.
            foreach (var newer in Overlapping(from, to).Where(other => other.Since > since))
            {
                from = IsBefore(from, newer.From) ? from : newer.To;
                to = IsBefore(newer.To, to) ? to : newer.From;
            }

            var gap = new Gap(from, to, since) { Checked = checkedUpTo };
            var replaced = Overlapping(gap.From, gap.To);
            var isUsable = IsBefore(gap.From, gap.To) && Math.Max(gap.From.Length, gap.To.Length) <= MaxKeyLength;
            if (!isUsable || replaced.Exists(old => old.Since > gap.Since))
            {
                return;
            }

            // Nobody has reported the inserts from before the store was opened, but every view has those.
            (gap.Unreported, gap.LastUse) = (Math.Max(_lastInsert, newest), ++_uses);
            Gap?[] pieces = replaced is [var first, ..]
                ? [first.Cut(first.From, gap.From), gap, replaced[^1].Cut(gap.To, replaced[^1].To)]
                : [gap];
            var at = FirstEndingAfter(gap.From);
            _gaps.RemoveRange(at, replaced.Count);
            _gaps.InsertRange(at, pieces.OfType<Gap>());
            while (_gaps.Count > MaxGaps)
            {
                _gaps.Remove(_gaps.MinBy(static each => each.LastUse)!);
            }
        }
    }

    private List<Gap> Overlapping(byte[] from, byte[] to)
    {
        List<Gap> found = [];
        lock (_gate)
        {
            for (var at = FirstEndingAfter(from); at < _gaps.Count && IsBefore(_gaps[at].From, to); at++)
            {
                found.Add(_gaps[at]);
            }
        }

        return found;
    }

    private int FirstEndingAfter(ReadOnlySpan<byte> rowKey)
    {
        var (low, high) = (0, _gaps.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = IsBefore(rowKey, _gaps[middle].To) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }

    /// <summary>Looks up the writes that the view has, and nobody has reported; false if they are compacted.</summary>
    private bool TryCatchUp(Gap gap, ReadView view)
    {
        long first;
        lock (_gate)
        {
            first = gap.Checked + 1;
        }

        var last = Math.Min(gap.Unreported, view.Position.Revision);
        if (first > last || first < view.Floor)
        {
            return first > last;
        }

        using var changes = new ChangeIterator(view, new(first)) { ShowsRanges = true, ShowsIndexes = true };
        while (changes.NextTransaction() && changes.Revision <= last)
        {
            while (changes.NextChange())
            {
                if (changes.Kind is ChangeOperation.Insert or ChangeOperation.Update)
                {
                    lock (_gate)
                    {
                        gap.Fill(changes.StoredKey);
                    }
                }
            }
        }

        lock (_gate)
        {
            gap.Checked = Math.Max(gap.Checked, last);
        }

        return true;
    }

    /// <summary>A range that has had no rows since a revision, except in its filled part.</summary>
    private sealed record Gap(byte[] From, byte[] To, long Since)
    {
        // The filled part spans all keys that were inserted. Without any, its start is after its end.
        public byte[] FilledFrom { get; private set; } = To;
        public byte[] FilledTo { get; private set; } = From;

        // That part lacks the revisions after Checked, up to Unreported.
        public long Checked { get; set; }
        public long Unreported { get; set; }

        public long LastUse { get; set; }

        public void Fill(ReadOnlySpan<byte> rowKey)
        {
            if (IsBefore(rowKey, From) || !IsBefore(rowKey, To))
            {
                return;
            }

            if (rowKey.Length > MaxKeyLength)
            {
                (FilledFrom, FilledTo) = (From, To);
            }

            FilledFrom = IsBefore(rowKey, FilledFrom) ? rowKey.ToArray() : FilledFrom;
            FilledTo = IsBefore(rowKey, FilledTo) ? FilledTo : [.. rowKey, 0];
        }

        /// <summary>A piece of it; null if that has no keys, or is all filled.</summary>
        public Gap? Cut(byte[] from, byte[] to)
        {
            if (!IsBefore(from, to) || !(IsBefore(from, FilledFrom) || IsBefore(FilledTo, to)))
            {
                return null;
            }

            var isFilled = IsBefore(FilledFrom, to) && IsBefore(from, FilledTo);
            return this with
            {
                From = from,
                To = to,
                FilledFrom = isFilled ? FilledFrom : to,
                FilledTo = isFilled ? FilledTo : from,
            };
        }
    }
}
