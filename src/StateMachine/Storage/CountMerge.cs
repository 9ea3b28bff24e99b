namespace RaftCluster.StateMachine.Storage;

/// <summary>Merges consecutive runs of the <see cref="CountIndex"/>, with one block of each in memory.</summary>
/// <remarks>
/// A run is a sorted list of the keys that a span of revisions added (+1) or removed (-1), stored in blocks. The merge
/// sums these numbers for each key, so a key that one run added and a later one removed cancels out. A run may also
/// clear ranges, which voids the keys of all earlier runs in them.
/// </remarks>
internal static class CountMerge
{
    private const int KeysPerStopCheck = 4096;

    /// <summary>Writes the keys of the runs that a later one neither cancels nor clears.</summary>
    /// <returns>False when it was stopped.</returns>
    public static bool Write(
        Database database,
        IReadOnlyList<CountRun> runs,
        CountRunWriter writer,
        Func<bool> shouldStop
    )
    {
        var sources = new List<Source>();
        try
        {
            for (var at = 0; at < runs.Count; at++)
            {
                sources.Add(new Source(database, runs[at], runs.Skip(at + 1).SelectMany(later => later.Clears)));
            }

            // Ordered by key, the greatest first: the next key and its equals are at the end.
            var pending = new List<Source>();
            sources.ForEach(source => Advance(source, pending));
            var atSameKey = new List<Source>();
            for (var keys = 0L; pending.Count > 0; keys++)
            {
                if (keys % KeysPerStopCheck == 0 && shouldStop())
                {
                    return false;
                }

                WriteSmallestKey(pending, atSameKey, writer);
            }

            return true;
        }
        finally
        {
            sources.ForEach(static source => source.Dispose());
        }
    }

    /// <summary>
    /// Writes the smallest pending key with the sum of its deltas in all runs, and moves those runs to their next keys.
    /// <paramref name="atSameKey"/> is an empty list that is reused for them.
    /// </summary>
    private static void WriteSmallestKey(List<Source> pending, List<Source> atSameKey, CountRunWriter writer)
    {
        var smallest = pending[^1].Block;
        var delta = 0;
        do
        {
            delta += pending[^1].Block.Delta;
            atSameKey.Add(pending[^1]);
            pending.RemoveAt(pending.Count - 1);
        } while (pending.Count > 0 && pending[^1].Block.Key.SequenceEqual(smallest.Key));

        writer.Add(smallest.Key, delta);
        foreach (var source in atSameKey)
        {
            Advance(source, pending);
        }

        atSameKey.Clear();
    }

    /// <summary>Moves a source to its next key, and inserts it into the ordered list, unless it has ended.</summary>
    private static void Advance(Source source, List<Source> pending)
    {
        if (!source.Next())
        {
            return;
        }

        var at = pending.Count;
        while (at > 0 && pending[at - 1].Block.Key.SequenceCompareTo(source.Block.Key) < 0)
        {
            at--;
        }

        pending.Insert(at, source);
    }

    /// <summary>The keys of one run, without those in ranges that later runs clear.</summary>
    private sealed class Source : IDisposable
    {
        private readonly Cursor _blocks;
        private readonly List<(byte[] From, byte[] To)> _clears;
        private int _nextClear;
        private bool _started;

        public Source(Database database, CountRun run, IEnumerable<(byte[] From, byte[] To)> clears)
        {
            // The keys of all blocks of a run start with its name. The snapshot 0 reads the newest state.
            var name = run.Name(CountRun.BlockPrefix);
            _clears = [.. clears];
            _clears.Sort(static (one, other) => one.From.AsSpan().SequenceCompareTo(other.From));
            _blocks = new Cursor(database, Family.Meta, snapshot: 0, name, CountRun.EndOfPrefix(name));
        }

        /// <summary>The loaded block. Its <c>Key</c> and <c>Delta</c> are the current ones.</summary>
        public CountBlock Block { get; } = new();

        /// <summary>Moves to the next key that no later run clears; false at the end of the run.</summary>
        public bool Next()
        {
            do
            {
                while (Block.Next())
                {
                    if (!IsCleared())
                    {
                        return true;
                    }
                }
            } while (TryLoadNextBlock());

            return false;
        }

        public void Dispose() => _blocks.Dispose();

        private bool TryLoadNextBlock()
        {
            var hasBlock = _started ? _blocks.Next() : _blocks.First();
            if (hasBlock)
            {
                _started = true;
                Block.Load(_blocks.Value);
            }

            return hasBlock;
        }

        private bool IsCleared()
        {
            // Keys and cleared ranges are both in order, so a range that ends before this key is never needed again.
            while (_nextClear < _clears.Count && Block.Key.SequenceCompareTo(_clears[_nextClear].To) >= 0)
            {
                _nextClear++;
            }

            return _nextClear < _clears.Count && Block.Key.SequenceCompareTo(_clears[_nextClear].From) >= 0;
        }
    }
}
