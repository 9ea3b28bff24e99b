namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Gives back what removed keys still take: RocksDB marks a key as removed in a newer file, and takes it from the older one
/// when it gets round to rewriting it, which may be never when nothing is written any more.
/// </summary>
/// <remarks>
/// A rewrite needs room for its result before the files that it replaces go, and one that meets a full disk ends the store. So what
/// stays is measured before, and the families are taken in the order of that: each makes room for the next.
/// </remarks>
internal static class SpaceReturn
{
    /// <summary>So much is rewritten at once at most, as RocksDB is tuned; of a smaller store all.</summary>
    public const long MostAtOnce = 512L << 20;

    /// <summary>What a later step of a long rewrite may take: the files at its borders come on top.</summary>
    private const long LongestStep = MostAtOnce + (128L << 20);

    /// <summary>What must stay free beside a rewrite's result.</summary>
    public const long Margin = 8L << 20;

    /// <summary>What a file has for each entry besides its key and value, at most.</summary>
    public const int EntryBytes = 24;

    /// <summary>
    /// From this share of removals on, one in so many, files are worth rewriting when there is room enough.
    /// </summary>
    private const int WorthwhileShare = 4;

    /// <summary>So long must files be for what was removed to be written out for their sake.</summary>
    private const long WorthWritingOut = 16L << 20;

    private static readonly Family[] _families =
        [Family.Changes, Family.Former, Family.History, Family.Rows, Family.Keys, Family.Meta, Family.LeaseRows];

    /// <summary>Whether much of what is in files was removed in memory alone, where a rewrite does not see it.</summary>
    public static bool HidesMuch(Database database) => Array.Exists(
        _families, family => database.FilesAndMemoryOf(family) is { Bytes: >= WorthWritingOut } all && IsWorthwhile(all, all: false));

    /// <summary>Rewrites families.</summary>
    /// <param name="database">The store; what was removed in memory alone does not count.</param>
    /// <param name="removed">By which of its writes it was removed, at the latest.</param>
    /// <param name="free">How many bytes the disk has left, now.</param>
    /// <param name="all">Whether to rewrite whatever holds a removal, rather than what holds many.</param>
    /// <param name="stop">Cancelled to end between two families.</param>
    /// <returns>Whether all of it was done; otherwise it is worth another try later.</returns>
    public static bool Run(Database database, ulong removed, Func<long> free, bool all, CancellationToken stop)
    {
        var worthwhile = Array.FindAll(_families, family => IsWorthwhile(database.FilesOf(family), all));
        return worthwhile.Length == 0
            || database.Space.GiveBack(() => Rewrite(database, worthwhile, removed, free, stop));
    }

    private static bool Rewrite(
        Database database, Family[] families, ulong removed, Func<long> free, CancellationToken stop)
    {
        var isWhole = true;
        foreach (var (family, need) in families
            .Select(family => (Family: family, Need: NeedOf(database, family, free(), stop)))
            .OrderBy(static work => work.Need)
            .ToList())
        {
            if (stop.IsCancellationRequested)
            {
                return false;
            }

            // Looked at again: the one before may have taken a while. The result keeps rows that a reader's view still shows.
            // A family that does not fit as a whole goes in steps, each of which gives its old files back.
            var room = free() - Margin;
            var inSteps = room < need;
            if ((inSteps && room < Math.Max(LongestStep, database.BytesOfFirstStep(family)))
                || database.HasSnapshotBefore(removed))
            {
                isWhole = false;
                continue;
            }

            isWhole &= TryRewrite(database, family, inSteps);
        }

        return isWhole;
    }

    /// <summary>About how long the removals are, which a rewrite carries down to the lowest level.</summary>
    public static long RemovalBytes(in FamilyFiles files) =>
        files.Removals * (EntryBytes + (files.KeyBytes / Math.Max(1, files.Entries)));

    private static bool IsWorthwhile(in FamilyFiles files, bool all) =>
        files.Removals > 0 && (all || files.Removals >= files.Entries / WorthwhileShare);

    /// <returns>Whether RocksDB did it.</returns>
    private static bool TryRewrite(Database database, Family family, bool sparesLowest)
    {
        var before = database.FilesOf(family);
        database.Rewrite(family, sparesLowest);
        return database.FilesOf(family).Removals < before.Removals;
    }

    /// <summary>How long the result of a rewrite is at most: all that is there, read; and on the way down to the lowest level the removals too.</summary>
    /// <param name="database">The store.</param>
    /// <param name="family">The family.</param>
    /// <param name="most">Where to stop adding up.</param>
    /// <param name="stop">Cancelled to end early.</param>
    private static long NeedOf(Database database, Family family, long most, CancellationToken stop)
    {
        var files = database.FilesOf(family);
        var need = RemovalBytes(files);
        using var cursor = new Cursor(database, family, snapshot: 0, [], []);
        for (var stands = cursor.First(); stands && need <= most && !stop.IsCancellationRequested; stands = cursor.Next())
        {
            need += cursor.Key.Length + cursor.Value.Length + EntryBytes;
        }

        // Never more than what is replaced, which matters where little was removed.
        return Math.Min(need, files.Bytes);
    }
}
