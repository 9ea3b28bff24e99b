using static RaftCluster.StateMachine.Storage.RowGap;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Which reads may use a gap.</summary>
/// <param name="IsStale">Whether it may contain stale index entries, which only a list may leave out.</param>
/// <param name="IsPast">Whether a read at an old revision found it. Only such reads use it.</param>
internal readonly record struct GapKind(bool IsStale, bool IsPast);

/// <summary>A range of row keys that one read jumps over.</summary>
internal readonly record struct SkippedRange(byte[] From, byte[] To, long Steps = 0, bool IsStale = false);

/// <summary>
/// Remembers ranges of row keys that have many removed rows and few current ones, such as the front of a queue, so that
/// a <see cref="RowCursor"/> jumps over them. It is only in memory and differs between nodes. Applying uses it too, so
/// it must never hide a row. Thread-safe.
/// </summary>
/// <remarks>
/// A reader finds a gap in its view, which may be old by then. The applying thread reports the inserts from the moment
/// that the gap is added, before they are visible. Later readers look up those in between in the change log.
/// </remarks>
internal sealed class RowGaps
{
    private const int MaxGapsPerLayer = 256;
    private const int MaxLayers = 8;

    // How many changes a reader looks up for each step that a gap saves.
    private const int ChangesPerStep = 8;

    private readonly Lock _gate = new();

    // A newer gap replaces those that it overlaps, and is useless at an older revision. So each kind of gap, and each
    // old revision, has a layer of its own.
    private readonly List<Layer> _layers = [];
    private long _lastInsert;
    private long _uses;

    public void OnInserted(ReadOnlySpan<byte> rowKey, long revision)
    {
        lock (_gate)
        {
            _lastInsert = Math.Max(_lastInsert, revision);
            foreach (var layer in _layers)
            {
                layer.FirstAt(rowKey)?.Fill(rowKey, revision);
            }
        }
    }

    public void OnRemoved(ReadOnlySpan<byte> rowKey, long revision)
    {
        lock (_gate)
        {
            foreach (var layer in _layers)
            {
                layer.FirstAt(rowKey)?.Keys?.OnRemoved(rowKey, revision);
            }
        }
    }

    /// <summary>Called if an entry was not written, because the gaps include its removals.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _layers.Clear();
        }
    }

    /// <summary>Adds a range that had no row at <see cref="RowGap.Since"/>, except in its filled part.</summary>
    /// <param name="newest">The newest revision that the caller has seen.</param>
    public void Add(RowGap gap, GapKind kind, long newest)
    {
        if (!IsBefore(gap.From, gap.To) || Math.Max(gap.From.Length, gap.To.Length) > MaxKeyLength)
        {
            return;
        }

        lock (_gate)
        {
            var layer = LayerOf(kind, kind.IsPast ? gap.Since : 0);

            // Nobody has reported the inserts from before the store was opened, but every view has those.
            gap.Unreported = Math.Max(_lastInsert, newest);
            gap.LastUse = layer.LastUse = ++_uses;
            gap.Keys = kind.IsPast ? null : gap.Keys;
            layer.Add(gap);
        }
    }

    /// <summary>The known ranges without rows at a revision that touch a range, in no order; null for none.</summary>
    public List<SkippedRange>? Find(ReadView view, byte[] from, byte[] to, long revision, bool withStale)
    {
        if (Overlapping(from, to, new GapKind(withStale, IsPast: revision < view.Position.Revision)) is not { } found)
        {
            return null;
        }

        List<SkippedRange> ranges = [];
        foreach (var (layer, gap) in found)
        {
            if (gap.Since > revision || !TryCatchUp(gap, view, revision))
            {
                continue;
            }

            lock (_gate)
            {
                gap.LastUse = layer.LastUse = ++_uses;
                var whole = new SkippedRange(gap.From, gap.To, gap.Steps, layer.Kind.IsStale);
                if (revision < gap.FilledAt)
                {
                    ranges.Add(whole);
                }
                else
                {
                    ranges.Add(whole with { To = gap.FilledFrom });
                    ranges.Add(whole with { From = gap.FilledTo });
                }
            }
        }

        return ranges;
    }

    /// <summary>The only keys that may have rows in a part that <see cref="Find"/> has left; null if not known.</summary>
    /// <param name="revision">The revision of the reader's view.</param>
    public List<byte[]>? KeysBetween(byte[] from, byte[] to, long revision, bool withStale)
    {
        lock (_gate)
        {
            foreach (var layer in _layers)
            {
                if (
                    (withStale || !layer.Kind.IsStale)
                    && layer.FirstAt(from) is { } gap
                    && !IsBefore(from, gap.From)
                    && !IsBefore(gap.To, to)
                    && gap.Since <= revision
                    && gap.Checked >= Math.Min(gap.Unreported, revision)
                    && gap.Keys?.Between(from, to, revision) is { } keys
                )
                {
                    return keys;
                }
            }

            return null;
        }
    }

    private List<(Layer Layer, RowGap Gap)>? Overlapping(byte[] from, byte[] to, GapKind allowed)
    {
        List<(Layer, RowGap)>? found = null;
        lock (_gate)
        {
            foreach (var layer in _layers)
            {
                var isAllowed = (allowed.IsStale || !layer.Kind.IsStale) && (allowed.IsPast || !layer.Kind.IsPast);
                foreach (var gap in isAllowed ? layer.Overlapping(from, to) : [])
                {
                    (found ??= []).Add((layer, gap));
                }
            }
        }

        return found;
    }

    private Layer LayerOf(GapKind kind, long revision)
    {
        if (_layers.Find(layer => layer.Kind == kind && layer.Revision == revision) is { } known)
        {
            return known;
        }

        if (_layers.Count == MaxLayers)
        {
            _layers.Remove(_layers.Where(static layer => layer.Kind.IsPast).MinBy(static layer => layer.LastUse)!);
        }

        _layers.Add(new Layer(kind, revision));
        return _layers[^1];
    }

    /// <summary>Looks up the unreported writes up to a revision; false if they are compacted, or too many.</summary>
    private bool TryCatchUp(RowGap gap, ReadView view, long revision)
    {
        long first;
        var last = Math.Min(gap.Unreported, revision);
        lock (_gate)
        {
            first = gap.Checked + 1;
            if (first > last || first < view.Floor || gap.IsTooOld)
            {
                return first > last;
            }
        }

        var changesLeft = gap.Steps * ChangesPerStep;
        using var changes = new ChangeIterator(view, new(first)) { ShowsRanges = true, ShowsIndexes = true };
        while (changes.NextTransaction() && changes.Revision <= last && (changesLeft -= changes.Count) >= 0)
        {
            while (changes.NextChange())
            {
                lock (_gate)
                {
                    if (changes.Kind is ChangeOperation.Insert or ChangeOperation.Update)
                    {
                        gap.Fill(changes.StoredKey, changes.Revision);
                    }
                    else if (changes.Kind == ChangeOperation.Delete)
                    {
                        gap.Keys?.OnRemoved(changes.StoredKey, changes.Revision);
                    }
                }
            }
        }

        lock (_gate)
        {
            gap.IsTooOld |= changesLeft < 0;
            gap.Checked = Math.Max(gap.Checked, changesLeft < 0 ? changes.Revision - 1 : last);
            return gap.Checked >= last;
        }
    }

    /// <summary>Gaps in key order, without overlaps.</summary>
    private sealed class Layer(GapKind kind, long foundAt)
    {
        private readonly List<RowGap> _gaps = [];

        public GapKind Kind => kind;

        /// <summary>The old revision at which its gaps were found; 0 if each was found at the newest.</summary>
        public long Revision => foundAt;

        public long LastUse { get; set; }

        /// <summary>The gap that has a key, or else the next one.</summary>
        public RowGap? FirstAt(ReadOnlySpan<byte> rowKey) =>
            FirstEndingAfter(rowKey) is var at && at < _gaps.Count ? _gaps[at] : null;

        public void Add(RowGap found)
        {
            // While a long scan runs, other readers find newer gaps at its ends. The part between them is still news.
            var (from, to) = (found.From, found.To);
            foreach (var newer in Overlapping(from, to).Where(other => other.Since > found.Since))
            {
                from = IsBefore(from, newer.From) ? from : newer.To;
                to = IsBefore(newer.To, to) ? to : newer.From;
            }

            var replaced = Overlapping(from, to);
            if (found.Cut(from, to) is not { } gap || Array.Exists(replaced, old => old.Since > found.Since))
            {
                return;
            }

            RowGap?[] pieces = replaced is [var first, ..]
                ? [first.Cut(first.From, from), gap, replaced[^1].Cut(to, replaced[^1].To)]
                : [gap];
            var at = FirstEndingAfter(from);
            _gaps.RemoveRange(at, replaced.Length);
            _gaps.InsertRange(at, pieces.OfType<RowGap>());
            while (_gaps.Count > MaxGapsPerLayer)
            {
                _gaps.Remove(_gaps.MinBy(static each => each.LastUse)!);
            }
        }

        public RowGap[] Overlapping(byte[] from, byte[] to)
        {
            var first = FirstEndingAfter(from);
            var end = first;
            while (end < _gaps.Count && IsBefore(_gaps[end].From, to))
            {
                end++;
            }

            return end == first ? [] : [.. _gaps[first..end]];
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
    }
}
