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
        var all = new List<Source>();
        try
        {
            for (var at = 0; at < runs.Count; at++)
            {
                all.Add(new Source(database, runs[at], runs.Skip(at + 1).SelectMany(later => later.Clears)));
            }

            // Ordered by key, the greatest first: the next key and its equals are at the end.
            var pending = new List<Source>();
            all.ForEach(source => Advance(source, pending));
            var equal = new List<Source>();
            for (var keys = 0L; pending.Count > 0; keys++)
            {
                if (keys % KeysPerStopCheck == 0 && shouldStop())
                {
                    return false;
                }

                // Take all sources that are at the smallest key, and write that key with the sum of their numbers.
                var first = pending[^1].Block;
                var delta = 0;
                do
                {
                    delta += pending[^1].Block.Delta;
                    equal.Add(pending[^1]);
                    pending.RemoveAt(pending.Count - 1);
                } while (pending.Count > 0 && pending[^1].Block.Key.SequenceEqual(first.Key));

                writer.Add(first.Key, delta);
                foreach (var source in equal)
                {
                    Advance(source, pending);
                }

                equal.Clear();
            }

            return true;
        }
        finally
        {
            all.ForEach(static source => source.Dispose());
        }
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
            var name = run.Name(CountRun.BlockPrefix);
            _clears = [.. clears];
            _clears.Sort(static (one, other) => one.From.AsSpan().SequenceCompareTo(other.From));
            _blocks = new Cursor(database, Family.Meta, snapshot: 0, name, CountRun.EndOfPrefix(name));
        }

        public CountBlock Block { get; } = new();

        public bool Next()
        {
            while (true)
            {
                if (Block.Next())
                {
                    if (!IsCleared())
                    {
                        return true;
                    }
                }
                else if (_started ? _blocks.Next() : _blocks.First())
                {
                    _started = true;
                    Block.Load(_blocks.Value);
                }
                else
                {
                    return false;
                }
            }
        }

        public void Dispose() => _blocks.Dispose();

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
