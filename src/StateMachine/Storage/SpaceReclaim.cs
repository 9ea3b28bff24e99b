namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reclaims the disk space of removed keys by rewriting files. RocksDB only writes a deletion marker to a newer file,
/// and drops the old data at a later compaction, which may never come on an idle store.
/// </summary>
/// <remarks>
/// A rewrite needs space for its result before its input is deleted, and one that hits a full disk is fatal to the
/// store. So the live data is measured first, and the column families are rewritten smallest first, each freeing space
/// for the next.
/// </remarks>
internal static class SpaceReclaim
{
    /// <summary>
    /// The maximum that RocksDB, as tuned here, rewrites at once. A smaller store can be rewritten all at once.
    /// </summary>
    public const long MaxRewriteBytes = 512L << 20;

    /// <summary>The space that a later step of a long rewrite may need, including the files at its borders.</summary>
    private const long MaxStep = MaxRewriteBytes + (128L << 20);

    /// <summary>What must stay free beside a rewrite's result.</summary>
    public const long Margin = 8L << 20;

    /// <summary>What a file has for each entry besides its key and value, at most.</summary>
    public const int EntryBytes = 24;

    /// <summary>
    /// Unless the disk is low, files are rewritten only if at least one in this many entries is a removal.
    /// </summary>
    private const int WorthwhileShare = 4;

    /// <summary>The minimum size of a family's files that justifies flushing its removals.</summary>
    private const long MinBytesForFlush = 16L << 20;

    private static readonly Family[] _families =
    [
        Family.Changes,
        Family.Former,
        Family.History,
        Family.Rows,
        Family.Keys,
        Family.Meta,
        Family.LeaseRows,
    ];

    /// <summary>
    /// Whether the memtables have many removals of data in files. A rewrite sees those only after a flush.
    /// </summary>
    public static bool HasManyUnflushedRemovals(Database database, CancellationToken stop) =>
        Array.Exists(
            _families,
            family =>
                database.FilesAndMemoryOf(family) is { Bytes: >= MinBytesForFlush } total
                && IsWorthwhile(database, family, total, all: false, stop)
        );

    /// <summary>Rewrites the column families that have enough removals, as far as the free space allows.</summary>
    /// <param name="database">The store. Removals that are not yet flushed do not count.</param>
    /// <param name="lastRemovalSequence">RocksDB's sequence number at or after the last removal.</param>
    /// <param name="free">Returns the current free disk space.</param>
    /// <param name="all">Whether to rewrite every family with any removal, rather than only those with many.</param>
    /// <returns>Whether all of it was done; otherwise it is worth another try later.</returns>
    public static bool Run(
        Database database,
        ulong lastRemovalSequence,
        Func<long> free,
        bool all,
        CancellationToken stop
    )
    {
        var worthwhile = Array.FindAll(
            _families,
            family => IsWorthwhile(database, family, database.FilesOf(family), all, stop)
        );
        // RunUnlimited lifts RocksDB's own space limit, whose estimate is far too high when much was removed.
        return worthwhile.Length == 0
            || database.Space.RunUnlimited(() =>
                RewriteSmallestFirst(database, worthwhile, lastRemovalSequence, free, stop)
            );
    }

    /// <summary>Rewrites each family that fits the free space; false if any is left for later.</summary>
    private static bool RewriteSmallestFirst(
        Database database,
        Family[] families,
        ulong lastRemovalSequence,
        Func<long> free,
        CancellationToken stop
    )
    {
        var isComplete = true;
        var smallestFirst = families
            .Select(family => (Family: family, Need: SpaceNeededFor(database, family, free(), stop)))
            .OrderBy(static work => work.Need)
            .ToList();
        foreach (var (family, need) in smallestFirst)
        {
            if (stop.IsCancellationRequested)
            {
                return false;
            }

            // Read the free space again, because the previous rewrite has changed it. RocksDB rewrites in steps, each
            // of which frees its old files. So a family that does not fit at once can still be rewritten if each step
            // fits: the first, which takes all the newest files, and the later ones (MaxStep). It then leaves out the
            // oldest files that no newer one overlaps.
            var freeSpace = free() - Margin;
            var inSteps = freeSpace < need;
            var lacksSpaceForStep = inSteps && freeSpace < Math.Max(MaxStep, database.BytesOfFirstStep(family));

            // While a snapshot from before the removal is open, a rewrite would have to keep the removed rows.
            if (lacksSpaceForStep || database.HasSnapshotBefore(lastRemovalSequence))
            {
                isComplete = false;
                continue;
            }

            isComplete &= TryRewrite(database, family, skipLowestLevel: inSteps);
        }

        return isComplete;
    }

    /// <summary>
    /// The approximate size of the deletion markers, which a rewrite carries down to the lowest level.
    /// </summary>
    public static long RemovalBytes(in FamilyFiles files) =>
        files.Removals * (EntryBytes + (files.KeyBytes / Math.Max(1, files.Entries)));

    private static bool IsWorthwhile(
        Database database,
        Family family,
        in FamilyFiles files,
        bool all,
        CancellationToken stop
    ) =>
        files.Removals > 0
        && (all || (files.Removals >= files.Entries / WorthwhileShare && !IsMostlyLive(database, family, files, stop)));

    /// <summary>
    /// Whether a rewrite would free few of the bytes, although many entries are removals. That happens where short keys
    /// come and go beside long ones that stay: large rows, or the blocks of the count index.
    /// </summary>
    private static bool IsMostlyLive(Database database, Family family, in FamilyFiles files, CancellationToken stop)
    {
        var stored = files.KeyBytes + files.ValueBytes + database.MemtableBytesOf(family);
        var maxLive = stored - (stored / WorthwhileShare);
        return family switch
        {
            Family.Rows => TableSizes.TotalBytesIn(database) > maxLive,
            Family.Meta => LiveBytesOf(database, family, maxLive, stop) > maxLive,
            _ => false,
        };
    }

    /// <summary>
    /// Rewrites a family. RocksDB may decline without an error, so success is judged by the result. With <paramref
    /// name="skipLowestLevel"/>, it leaves out the files of the lowest level that no newer file overlaps.
    /// </summary>
    /// <returns>Whether RocksDB dropped any removals.</returns>
    private static bool TryRewrite(Database database, Family family, bool skipLowestLevel)
    {
        var before = database.FilesOf(family);
        database.Rewrite(family, skipLowestLevel);
        return database.FilesOf(family).Removals < before.Removals;
    }

    /// <summary>
    /// An upper bound for the space that a rewrite needs: the live data, measured by a scan, plus the deletion markers
    /// on their way to the lowest level.
    /// </summary>
    /// <param name="max">Where to stop adding up.</param>
    private static long SpaceNeededFor(Database database, Family family, long max, CancellationToken stop)
    {
        var files = database.FilesOf(family);
        var ofRemovals = RemovalBytes(files);

        // Never more than what is replaced, which matters where little was removed.
        return Math.Min(ofRemovals + LiveBytesOf(database, family, max - ofRemovals, stop), files.Bytes);
    }

    private static long LiveBytesOf(Database database, Family family, long max, CancellationToken stop)
    {
        var bytes = 0L;

        // Scan all keys in their newest state, without a snapshot.
        using var cursor = new Cursor(database, family, snapshot: 0, from: [], to: [], fillsCache: false);
        for (
            var isValid = cursor.First();
            isValid && bytes <= max && !stop.IsCancellationRequested;
            isValid = cursor.Next()
        )
        {
            bytes += cursor.Key.Length + cursor.Value.Length + EntryBytes;
        }

        return bytes;
    }
}
