using System.Buffers.Binary;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Maintains the index with which <see cref="CountQuery"/> counts a range without reading its rows. The index consists
/// of runs: sorted lists of the keys that a span of revisions added (+1) or removed (-1). A count is the sum of those
/// numbers. The index is built from the change log, off the applying thread, so it does not slow down writes.
/// </summary>
/// <remarks>
/// <see cref="CatchUp"/> has three steps:
/// <code>
/// 1. Add     Every few thousand changes form a run of level 0: the revisions 0-10, 10-20, and so on up to 80-90.
/// 2. Merge   Eight runs of one level merge into one of the next, here 0-80. The chain of the longest runs, 0-80 and
///            80-90, is the cover. The eight short runs stay, for counts at old revisions.
/// 3. Drop    Once the floor (the oldest readable revision) has reached 80, those eight are deleted.
/// </code>
/// The runs are derived from the history alone, so it is harmless if an older version writes to the store, or a crash
/// loses the newest runs. A run is stored as one record that describes it, and blocks with its keys. The keys of both
/// start with a prefix for their kind and the run's name, which sorts by its last revision. For one thread at a time.
/// </remarks>
internal sealed class CountIndex
{
    private const int MergedAtOnce = 8;

    /// <summary>
    /// The runs below the floor are merged once a quarter of their keys are cancelled: added by one run, and removed by
    /// a later one. Merging drops such keys.
    /// </summary>
    private const int CancelledShare = 4;

    private const int MaxRemovedAtOnce = 512;

    private readonly Database _database;

    // The longest runs that together span all indexed revisions, oldest first.
    private readonly List<CountRun> _cover;

    // The revision up to which the runs that longer ones replaced have been deleted.
    private long _trimmedUpTo;

    /// <summary>
    /// Opens a store's index. Drops it if an older version of the program has discarded changes that the index lacks.
    /// </summary>
    public CountIndex(Database database, long revision)
    {
        _database = database;
        var cover = TryReadCover(database);
        _cover = cover ?? [];

        // An index can never catch up if the next change that it needs is gone from the change log.
        var isUnreadable = cover is null;
        if (isUnreadable || (End > 0 && End < revision && !HasChange(End + 1)))
        {
            DropAllRuns();
        }
    }

    /// <summary>The last revision that the runs have.</summary>
    public long End => _cover.Count == 0 ? 0 : _cover[^1].End;

    /// <summary>Whether a table is indexed. System tables are not, because nobody lists them at length.</summary>
    public static bool IsIndexed(ReadOnlySpan<byte> table) => table[0] != '$';

    /// <summary>A key of <see cref="Family.Changes"/>.</summary>
    public static byte[] KeyOfChange(long revision)
    {
        var key = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        return key;
    }

    /// <summary>Indexes new changes, except for the last ones, which are too few for a run.</summary>
    /// <param name="view">The newest view.</param>
    /// <param name="minRevision">
    /// A revision that the index must reach, even with a short run, because the changes before it are about to be
    /// dropped; 0 for none.
    /// </param>
    /// <returns>Whether it has written anything.</returns>
    public bool CatchUp(ReadView view, long minRevision, Func<bool> shouldStop)
    {
        var before = (End, _cover.Count, _trimmedUpTo);
        // Without the first change in the change log, the index can't be built from that log, so start from the rows.
        var mustStartFromRows = End == 0 && view.Position.Revision > 0 && !HasChange(revision: 1);
        if (mustStartFromRows && !TryBuildFromRows(view, shouldStop))
        {
            return false;
        }

        while (!shouldStop() && TryAddRun(view, minRevision))
        {
            MergeFullLevels(shouldStop);
        }

        DropBelow(view.Floor, shouldStop);
        return before != (End, _cover.Count, _trimmedUpTo);
    }

    /// <returns>
    /// The longest runs that together span all indexed revisions; null if a crash left a partly dropped index, or a
    /// newer version wrote it.
    /// </returns>
    private static List<CountRun>? TryReadCover(Database database)
    {
        var prefix = CountRun.RunPrefix;

        // The snapshot 0 reads the newest state.
        using var runs = new Cursor(database, Family.Meta, snapshot: 0, prefix, CountRun.EndOfPrefix(prefix));
        try
        {
            return CountRun.Cover(runs, long.MaxValue);
        }
        catch (ExpectationException)
        {
            return null;
        }
    }

    /// <summary>Merges the newest eight runs into one of the next level, as long as they have the same level.</summary>
    private void MergeFullLevels(Func<bool> shouldStop)
    {
        while (_cover.Count >= MergedAtOnce && _cover[^MergedAtOnce].Level == _cover[^1].Level)
        {
            if (!TryMerge(first: _cover.Count - MergedAtOnce, MergedAtOnce, level: _cover[^1].Level + 1, shouldStop))
            {
                return;
            }
        }
    }

    private bool HasChange(long revision)
    {
        using var record = _database.Get(Family.Changes, KeyOfChange(revision));
        return record.Found;
    }

    /// <summary>Builds the first run from the current rows, for a store whose first changes were dropped.</summary>
    private bool TryBuildFromRows(ReadView view, Func<bool> shouldStop)
    {
        // The highest level keeps it out of ordinary merges. Only DropBelow rewrites it.
        using var writer = StartRun(new CountRun(Start: 0, view.Position.Revision) { Level = byte.MaxValue });
        using var rows = view.OpenCursor(Family.Rows, from: [], to: []);
        for (var isValid = rows.First(); isValid; isValid = rows.Next())
        {
            if (shouldStop())
            {
                return false;
            }

            // A row of a cleared range may still be stored. RevisionOf is 0 if no clear has removed it.
            if (IsIndexed(RowKey.TableOf(rows.Key)) && view.Cleared.RevisionOf(rows.Key, rows.Value) == 0)
            {
                writer.Add(rows.Key, delta: 1);
            }
        }

        _cover.Add(writer.Finish());
        return true;
    }

    // Builds the next run from the change log. Returns false if there are too few changes, unless the index must reach
    // minRevision.
    private bool TryAddRun(ReadView view, long minRevision)
    {
        var start = End;
        var isForced = End < minRevision;
        var changes = new CountedChanges();
        var (end, isFull) = CollectChanges(view, last: isForced ? minRevision : view.Position.Revision, changes);

        // There are no new changes, or too few to be worth a run yet. CountQuery reads those from the change log.
        // It does not read across the many revisions that a restore has skipped.
        var isTooFarBehind = end - start > CountQuery.MaxChanges;
        if (end == start || !(isFull || isForced || isTooFarBehind))
        {
            return false;
        }

        using var writer = StartRun(
            new CountRun(start, end) { Clears = changes.Clears, ClearedRows = changes.ClearedRows }
        );
        changes.WriteTo(writer);
        _cover.Add(writer.Finish());
        return true;
    }

    /// <summary>Reads the changes for one run from the change log, from the index's end up to a revision.</summary>
    /// <returns>The last revision that was read, and whether the run can take no more.</returns>
    private (long End, bool IsFull) CollectChanges(ReadView view, long last, CountedChanges changes)
    {
        var end = End;
        var isFull = false;
        using var log = view.OpenCursor(Family.Changes, KeyOfChange(End + 1), KeyOfChange(last + 1));
        for (var isValid = log.First(); isValid && !isFull; isValid = log.Next())
        {
            var record = new ChangeReader(log.Value);

            // A clear (the removal of a whole range at once) must be the first revision of its run. A count at a
            // revision inside a run subtracts the run's later changes, and a clear does not list the keys to subtract.
            var clearsRange = record is { HasClearing: true, Count: > 0 };
            if (clearsRange && end > End)
            {
                return (end, IsFull: true);
            }

            changes.Add(record);
            end = BinaryPrimitives.ReadInt64BigEndian(log.Key);
            isFull = changes.Count >= _database.Options.CountRunChanges;
        }

        return (end, isFull);
    }

    /// <summary>
    /// Replaces adjacent runs of the cover with one; false if it was stopped, or the disk is too full.
    /// </summary>
    private bool TryMerge(int first, int count, int level, Func<bool> shouldStop)
    {
        var runsToMerge = _cover.GetRange(first, count);

        // A flush that hits a full disk is fatal to the store. Skipping the merge only makes counts slower.
        if (!_database.HasSpaceToFlush(runsToMerge.Sum(static part => part.Bytes)))
        {
            return false;
        }

        using var writer = StartRun(
            new CountRun(runsToMerge[0].Start, runsToMerge[^1].End)
            {
                Level = (byte)level,
                Clears = [.. runsToMerge.SelectMany(static part => part.Clears)],
                ClearedRows = runsToMerge.Sum(static part => part.ClearedRows),
            }
        );
        if (!CountMerge.Write(_database, runsToMerge, writer, shouldStop))
        {
            return false;
        }

        var merged = writer.Finish();
        _cover.RemoveRange(first, count);
        _cover.Insert(first, merged);
        return true;
    }

    /// <summary>
    /// Drops what only revisions below the floor need: the shorter runs, and the keys of removed rows.
    /// </summary>
    private void DropBelow(long floor, Func<bool> shouldStop)
    {
        var belowFloor = _cover.FindAll(run => run.End <= floor);
        if (belowFloor.Count == 0 || belowFloor[^1].End == _trimmedUpTo)
        {
            return;
        }

        // A merge rewrites all of these runs, so it must drop enough keys to be worth that.
        // The merged run keeps the level of the oldest one.
        var cancelledKeys = belowFloor.Sum(static run => run.Removed);
        if (cancelledKeys > 0 && cancelledKeys >= belowFloor.Sum(static run => run.Keys) / CancelledShare)
        {
            _ = TryMerge(first: 0, belowFloor.Count, belowFloor[0].Level, shouldStop);
        }

        DeleteUnusedUpTo(belowFloor[^1].End);
        _trimmedUpTo = belowFloor[^1].End;
    }

    private void DropAllRuns()
    {
        // With an empty cover, every run is unused. The method adds 1 to the revision, which must not overflow.
        _cover.Clear();
        DeleteUnusedUpTo(long.MaxValue - 1);
    }

    /// <summary>Removes the runs up to a revision that a longer one has replaced, and blocks without a run.</summary>
    private void DeleteUnusedUpTo(long revision)
    {
        DeleteUnused(CountRun.NameOf(CountRun.RunPrefix, 0), CountRun.NameOf(CountRun.RunPrefix, revision + 1));
        DeleteUnused(CountRun.NameOf(CountRun.BlockPrefix, 0), CountRun.NameOf(CountRun.BlockPrefix, revision + 1));
    }

    private CountRunWriter StartRun(CountRun run)
    {
        // A stop or a crash may have left blocks of this name.
        var name = run.Name(CountRun.BlockPrefix);
        DeleteUnused(name, CountRun.EndOfPrefix(name));
        return new CountRunWriter(_database, run);
    }

    // Deletes the index's keys in a range, except those of the runs in the cover.
    private void DeleteUnused(byte[] from, byte[] to)
    {
        using var batch = new WriteBatch();
        using var keys = new Cursor(_database, Family.Meta, snapshot: 0, from, to);
        for (var isValid = keys.First(); isValid; )
        {
            var span = CountRun.SpanOf(keys.Key);
            if (_cover.Exists(run => (run.Start, run.End) == span))
            {
                // This run is in use, so skip all of its keys.
                isValid = keys.AtOrAfter(CountRun.EndOfPrefix(keys.Key[..CountRun.NameLength]));
                continue;
            }

            _database.Delete(batch, Family.Meta, keys.Key);
            if (batch.Count == MaxRemovedAtOnce)
            {
                _database.Write(batch);
                batch.Clear();
            }

            isValid = keys.Next();
        }

        if (batch.Count > 0)
        {
            _database.Write(batch);
        }
    }
}
