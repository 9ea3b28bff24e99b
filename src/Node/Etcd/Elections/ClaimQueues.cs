using Google.Protobuf;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Elections;

/// <summary>
/// What this node's waiters for one name know together of the order of its claims. The rows are not stored in that
/// order, so each waiter would read them all. New claims only come behind, and older ones can only go: a waiter that
/// knows of an older claim waits for that, and reads the range only when it knows of none.
/// </summary>
/// <param name="read">Opens a view of the rows, which is never older than the one before.</param>
/// <param name="reads">Paces the reads of a range.</param>
internal sealed class ClaimQueues(Func<IRowReader> read, LongReads reads)
{
    /// <summary>One read keeps so many claims for each waiter, so the waiters' budget bounds that memory too.</summary>
    private const int KeptForEach = 8;

    private static readonly Comparer<Entry> _byAge = Comparer<Entry>.Create(static (left, right) =>
        left.Created != right.Created
            ? left.Created.CompareTo(right.Created)
            : left.Key.Span.SequenceCompareTo(right.Key.Span));

    private readonly Lock _gate = new();
    private readonly Dictionary<ByteString, Line> _lines = [];
    private long _rowsRead;

    /// <summary>How many rows the reads of ranges have gone through.</summary>
    public long RowsRead => Interlocked.Read(ref _rowsRead);

    /// <summary>Begins a wait. This node must have applied the claim.</summary>
    /// <param name="prefix">What the keys of all claims to the name begin with.</param>
    /// <param name="key">The waiter's claim.</param>
    /// <param name="created">The revision that made it.</param>
    public Place Join(ByteString prefix, ByteString key, long created)
    {
        lock (_gate)
        {
            if (!_lines.TryGetValue(prefix, out var line))
            {
                _lines[prefix] = line = new Line(prefix);
            }

            var own = new Entry(created, key);
            line.Known.Add(own);
            line.Waiters++;
            return new Place(this, line, own);
        }
    }

    private static bool IsIn(IRowReader view, Entry claim) =>
        view.Get(TableNames.KeyValue, claim.Key.Span, view.Position.Revision)?.Created == claim.Created;

    private void Leave(Line line)
    {
        lock (_gate)
        {
            if (--line.Waiters == 0)
            {
                _lines.Remove(line.Prefix);
            }
        }
    }

    private async ValueTask<Standing> LookAsync(Line line, Entry own, CancellationToken aborted)
    {
        while (true)
        {
            aborted.ThrowIfCancellationRequested();
            Entry? before;
            bool isComplete;
            lock (_gate)
            {
                var older = line.Known.GetViewBetween(
                    new Entry(long.MinValue, ByteString.Empty), new Entry(own.Created, ByteString.Empty));
                (before, isComplete) = (older.Max, own.Created <= line.CompleteUpTo);
            }

            // It is opened afterwards, so it has whatever the other waiters have seen.
            using var view = read();
            if (!IsIn(view, own))
            {
                Forget(line, own);
                return new Standing(null, IsThere: false, view.Position.Revision);
            }

            if (before is null ? isComplete : IsIn(view, before))
            {
                return new Standing(before?.Key, IsThere: true, view.Position.Revision);
            }

            if (before is null)
            {
                await ReadAsync(view, line, own, aborted);
            }
            else
            {
                Forget(line, before);
            }
        }
    }

    private void Forget(Line line, Entry gone)
    {
        lock (_gate)
        {
            line.Known.Remove(gone);
        }
    }

    /// <summary>Learns the claim right before a waiter's; or, if there is none, the next ones in their order.</summary>
    private async ValueTask ReadAsync(IRowReader view, Line line, Entry own, CancellationToken aborted)
    {
        var (upTo, most) = (view.Position.Revision, KeptForEach * line.Waiters);
        var newestFirst = new PriorityQueue<Entry, long>();
        var pace = new Pace(reads);
        Row? before = null;
        foreach (var row in view.Range(TableNames.KeyValue, KeyRange.Prefix(line.Prefix.Memory), upTo))
        {
            Interlocked.Increment(ref _rowsRead);
            if (row.Created < own.Created)
            {
                before = row.Created > (before?.Created ?? 0) ? row : before;
            }
            else if (row.Created > own.Created && row.Created <= upTo && before is null)
            {
                newestFirst.Enqueue(EntryOf(row), -row.Created);
                upTo = newestFirst.Count > most ? Math.Min(upTo, newestFirst.Dequeue().Created - 1) : upTo;
            }
            else if (row.Created == own.Created && !row.Key.Span.SequenceEqual(own.Key.Span))
            {
                // One transaction made both. The waiters behind must find this one by a read of their own.
                upTo = own.Created;
            }

            if (pace.IsOver)
            {
                await pace.GoOnAsync(aborted);
            }
        }

        await pace.EndAsync();
        lock (_gate)
        {
            if (before is not null)
            {
                line.Known.Add(EntryOf(before));
                return;
            }

            line.Known.UnionWith(newestFirst.UnorderedItems.Select(static item => item.Element));
            line.CompleteUpTo = Math.Max(line.CompleteUpTo, upTo);
        }
    }

    private static Entry EntryOf(Row row) => new(row.Created, ByteString.CopyFrom(row.Key.Span));

    /// <summary>Where a waiter stands.</summary>
    /// <param name="Before">The key of an older claim; null when there is none.</param>
    /// <param name="IsThere">Whether its own claim is there still.</param>
    /// <param name="Revision">The revision at which that is so.</param>
    internal readonly record struct Standing(ByteString? Before, bool IsThere, long Revision);

    /// <summary>One wait.</summary>
    internal sealed class Place(ClaimQueues queues, Line line, Entry own) : IDisposable
    {
        /// <summary>Finds where it stands. What this node lacks yet can only come behind.</summary>
        public ValueTask<Standing> LookAsync(CancellationToken aborted) => queues.LookAsync(line, own, aborted);

        /// <inheritdoc/>
        public void Dispose() => queues.Leave(line);
    }

    /// <summary>A claim.</summary>
    internal sealed record Entry(long Created, ByteString Key);

    /// <summary>The waiters for one name.</summary>
    internal sealed class Line(ByteString prefix)
    {
        public ByteString Prefix => prefix;

        public int Waiters { get; set; }

        /// <summary>Some of the claims. One stays here until a waiter finds that it has gone.</summary>
        public SortedSet<Entry> Known { get; } = new(_byAge);

        /// <summary>All claims that were made up to this revision are known, or gone.</summary>
        public long CompleteUpTo { get; set; }
    }
}
