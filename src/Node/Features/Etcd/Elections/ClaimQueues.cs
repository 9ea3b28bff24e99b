using Google.Protobuf;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Elections;

/// <summary>
/// Finds the predecessor of each waiter for an etcd lock or election. A claim is the row that a contender writes, and
/// the claim with the lowest creation revision holds the name. Rows are not stored in that order, so finding a
/// predecessor takes a scan of all claims. To avoid most scans, this node's waiters for one name share a cache.
/// </summary>
/// <remarks>
/// New claims only join at the end, and old ones only disappear. So a waiter can wait for any older claim in the cache,
/// and scans only if there is none. For example, claims were created at revisions 5, 7 and 9. The waiter of 5 scans,
/// finds that it is first, and caches 7 and 9. When 5 is gone, the waiter of 7 knows without a scan that it is first.
/// </remarks>
/// <param name="read">Opens a view of the rows, which is never older than the one before.</param>
/// <param name="reads">The threads on which a long scan continues, in time slices.</param>
internal sealed class ClaimQueues(Func<IRowReader> read, LongReads reads)
{
    /// <summary>One read caches this many claims per waiter, so the waiters' budget bounds that memory too.</summary>
    private const int CachedPerWaiter = 8;

    private static readonly Comparer<CachedClaim> _byAge = Comparer<CachedClaim>.Create(
        static (left, right) =>
            left.Created != right.Created
                ? left.Created.CompareTo(right.Created)
                : left.Key.Span.SequenceCompareTo(right.Key.Span)
    );

    private readonly Lock _gate = new();
    private readonly Dictionary<ByteString, WaitQueue> _queues = [];
    private long _rowsRead;

    public long RowsRead => Interlocked.Read(ref _rowsRead);

    /// <summary>Registers a waiter. This node must have applied its claim.</summary>
    /// <param name="prefix">What the keys of all claims to the name begin with.</param>
    public Waiter Join(ByteString prefix, ByteString key, long created)
    {
        lock (_gate)
        {
            if (!_queues.TryGetValue(prefix, out var queue))
            {
                _queues[prefix] = queue = new WaitQueue(prefix);
            }

            var ownClaim = new CachedClaim(created, key);
            queue.Cached.Add(ownClaim);
            queue.Waiters++;
            return new Waiter(this, queue, ownClaim);
        }
    }

    private static bool ExistsIn(IRowReader view, CachedClaim claim) =>
        view.Get(TableNames.KeyValue, claim.Key.Span, view.Position.Revision)?.Created == claim.Created;

    private void Leave(WaitQueue queue)
    {
        lock (_gate)
        {
            if (--queue.Waiters == 0)
            {
                _queues.Remove(queue.Prefix);
            }
        }
    }

    private async ValueTask<QueuePosition> GetPositionAsync(
        WaitQueue queue,
        CachedClaim ownClaim,
        CancellationToken aborted
    )
    {
        while (true)
        {
            aborted.ThrowIfCancellationRequested();
            CachedClaim? predecessor;
            bool hasAllOlderClaims;
            lock (_gate)
            {
                // Claims sort by revision and then by key. With an empty key, the upper bound lies before every claim
                // of the waiter's own revision.
                var older = queue.Cached.GetViewBetween(
                    new CachedClaim(long.MinValue, ByteString.Empty),
                    new CachedClaim(ownClaim.Created, ByteString.Empty)
                );
                predecessor = older.Max;
                hasAllOlderClaims = ownClaim.Created <= queue.CompleteUpTo;
            }

            // Open the view after reading the cache, so that it includes everything that other waiters have seen.
            using var view = read();
            if (!ExistsIn(view, ownClaim))
            {
                Forget(queue, ownClaim);
                return new QueuePosition(Predecessor: null, Exists: false, view.Position.Revision);
            }

            // A cached predecessor counts if it still exists. Without one, the waiter is first only if the cache has
            // all older claims.
            var isCertain = predecessor is null ? hasAllOlderClaims : ExistsIn(view, predecessor);
            if (isCertain)
            {
                return new QueuePosition(predecessor?.Key, Exists: true, view.Position.Revision);
            }

            // Fill the cache, or remove the claim that is gone, and try again.
            if (predecessor is null)
            {
                await FillCacheAsync(view, queue, ownClaim, aborted);
            }
            else
            {
                Forget(queue, predecessor);
            }
        }
    }

    private void Forget(WaitQueue queue, CachedClaim gone)
    {
        lock (_gate)
        {
            queue.Cached.Remove(gone);
        }
    }

    /// <summary>
    /// Scans all claims to the name. If some are older than the waiter's, it caches the newest of those, the
    /// predecessor. Otherwise the waiter is first, and it caches the claims that follow, so that their waiters need no
    /// scan.
    /// </summary>
    /// <remarks>
    /// For example, the waiter's claim is of revision 5, others are of 7, 9 and 12, and two may be cached. It caches 7
    /// and 9. The cache is then complete up to revision 11, so the waiter of 12 will scan again.
    /// </remarks>
    private async ValueTask FillCacheAsync(
        IRowReader view,
        WaitQueue queue,
        CachedClaim ownClaim,
        CancellationToken aborted
    )
    {
        // The revision up to which the cache will have all claims, if no predecessor is found.
        var completeUpTo = view.Position.Revision;
        var maxCached = CachedPerWaiter * queue.Waiters;
        // The priority is the negated revision, so Dequeue removes the newest claim.
        var laterClaims = new PriorityQueue<CachedClaim, long>();
        var pace = new Pace(reads);
        Row? predecessor = null;
        foreach (
            var row in view.List(
                TableNames.KeyValue,
                KeyRange.Prefix(queue.Prefix.Memory),
                completeUpTo,
                descending: false
            )
        )
        {
            Interlocked.Increment(ref _rowsRead);

            // Later claims are of use only if the waiter is first, and only as far as the cache will be complete.
            var isLaterToCache = predecessor is null && row.Created > ownClaim.Created && row.Created <= completeUpTo;
            if (row.Created < ownClaim.Created)
            {
                // Of the older claims, the newest is the predecessor.
                if (row.Created > (predecessor?.Created ?? 0))
                {
                    predecessor = row;
                }
            }
            else if (isLaterToCache)
            {
                laterClaims.Enqueue(CachedClaimOf(row), -row.Created);
                if (laterClaims.Count > maxCached)
                {
                    // Too many to cache: drop the newest. The cache is then complete only below its revision.
                    completeUpTo = Math.Min(completeUpTo, laterClaims.Dequeue().Created - 1);
                }
            }
            else if (row.Created == ownClaim.Created && !row.Key.Span.SequenceEqual(ownClaim.Key.Span))
            {
                // One transaction created both this claim and the waiter's. This claim is not cached, although later
                // waiters must wait for it. So the cache is not complete for them.
                completeUpTo = ownClaim.Created;
            }

            if (pace.ShouldYield)
            {
                await pace.YieldAsync(aborted);
            }
        }

        // If the scan has moved to a thread for long reads, return to the thread pool.
        await pace.EndAsync();
        lock (_gate)
        {
            if (predecessor is not null)
            {
                queue.Cached.Add(CachedClaimOf(predecessor));
                return;
            }

            queue.Cached.UnionWith(laterClaims.UnorderedItems.Select(static item => item.Element));
            queue.CompleteUpTo = Math.Max(queue.CompleteUpTo, completeUpTo);
        }
    }

    private static CachedClaim CachedClaimOf(Row row) => new(row.Created, ByteString.CopyFrom(row.Key.Span));

    /// <summary>A waiter's position in the queue.</summary>
    /// <param name="Predecessor">The key of an older claim; null when there is none.</param>
    /// <param name="Exists">Whether the waiter's own claim still exists.</param>
    internal readonly record struct QueuePosition(ByteString? Predecessor, bool Exists, long Revision);

    /// <summary>One waiter's registration. Disposing it leaves the queue.</summary>
    internal sealed class Waiter(ClaimQueues queues, WaitQueue queue, CachedClaim ownClaim) : IDisposable
    {
        /// <summary>
        /// Finds the waiter's position. Claims that this node has not applied yet can only be newer, so they do not
        /// matter.
        /// </summary>
        public ValueTask<QueuePosition> GetPositionAsync(CancellationToken aborted) =>
            queues.GetPositionAsync(queue, ownClaim, aborted);

        public void Dispose() => queues.Leave(queue);
    }

    internal sealed record CachedClaim(long Created, ByteString Key);

    /// <summary>The state that the waiters for one name share.</summary>
    internal sealed class WaitQueue(ByteString prefix)
    {
        public ByteString Prefix => prefix;

        public int Waiters { get; set; }

        /// <summary>The cached claims. A claim stays here until a waiter finds that it is gone.</summary>
        public SortedSet<CachedClaim> Cached { get; } = new(_byAge);

        /// <summary>Every claim created up to this revision is either cached or gone.</summary>
        public long CompleteUpTo { get; set; }
    }
}
