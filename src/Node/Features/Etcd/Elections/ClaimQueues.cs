using Google.Protobuf;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Elections;

/// <summary>
/// Finds the predecessor of each waiter for an etcd lock or election. A claim is the row that a contender writes, and
/// claims are ordered by creation revision. Rows are not stored in that order, so this node's waiters for one name
/// share a cache of it, rather than each reading all claims. New claims only join at the end and old ones only
/// disappear, so a waiter waits for any older claim that is cached, and reads the range only if there is none.
/// </summary>
/// <param name="read">Opens a view of the rows, which is never older than the one before.</param>
/// <param name="reads">Paces the reads of a range.</param>
internal sealed class ClaimQueues(Func<IRowReader> read, LongReads reads)
{
    /// <summary>One read caches this many claims per waiter, so the waiters' budget bounds that memory too.</summary>
    private const int KeptForEach = 8;

    private static readonly Comparer<Entry> _byAge = Comparer<Entry>.Create(static (left, right) =>
        left.Created != right.Created
            ? left.Created.CompareTo(right.Created)
            : left.Key.Span.SequenceCompareTo(right.Key.Span));

    private readonly Lock _gate = new();
    private readonly Dictionary<ByteString, Line> _lines = [];
    private long _rowsRead;

    /// <summary>How many rows the range reads have scanned.</summary>
    public long RowsRead => Interlocked.Read(ref _rowsRead);

    /// <summary>Registers a waiter. This node must have applied its claim.</summary>
    /// <param name="prefix">What the keys of all claims to the name begin with.</param>
    /// <param name="key">The waiter's claim.</param>
    /// <param name="created">The revision that created it.</param>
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
                before = older.Max;
isComplete = own.Created <= line.CompleteUpTo;
            }

            // Open the view after reading the cache, so that it includes everything that other waiters have seen.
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

    /// <summary>
    /// Reads the range, and caches the claim directly before the waiter's. If there is none, it caches the next claims
    /// in order.
    /// </summary>
    private async ValueTask ReadAsync(IRowReader view, Line line, Entry own, CancellationToken aborted)
    {
        var upTo = view.Position.Revision;
var most = KeptForEach * line.Waiters;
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
                // One transaction created both claims. Later waiters must find this one with a read of their own.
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

    /// <summary>A waiter's position in the queue.</summary>
    /// <param name="Before">The key of an older claim; null when there is none.</param>
    /// <param name="IsThere">Whether the waiter's own claim still exists.</param>
    /// <param name="Revision">The revision at which this was true.</param>
    internal readonly record struct Standing(ByteString? Before, bool IsThere, long Revision);

    /// <summary>One waiter's registration. Disposing it leaves the queue.</summary>
    internal sealed class Place(ClaimQueues queues, Line line, Entry own) : IDisposable
    {
        /// <summary>
        /// Finds the waiter's position. Claims that this node has not applied yet can only be newer, so they do not
        /// matter.
        /// </summary>
        public ValueTask<Standing> LookAsync(CancellationToken aborted) => queues.LookAsync(line, own, aborted);

        /// <inheritdoc/>
        public void Dispose() => queues.Leave(line);
    }

    /// <summary>A claim.</summary>
    internal sealed record Entry(long Created, ByteString Key);

    /// <summary>The state that the waiters for one name share.</summary>
    internal sealed class Line(ByteString prefix)
    {
        public ByteString Prefix => prefix;

        public int Waiters { get; set; }

        /// <summary>The cached claims. A claim stays here until a waiter finds that it is gone.</summary>
        public SortedSet<Entry> Known { get; } = new(_byAge);

        /// <summary>Every claim created up to this revision is either cached or gone.</summary>
        public long CompleteUpTo { get; set; }
    }
}
