using RaftCluster.StateMachine.Storage.Rocks;
using static RaftCluster.StateMachine.Storage.RowGap;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Estimates how many bytes RocksDB reads to rewrite a range of one column family, as its files are now.</summary>
/// <remarks>
/// That can be far more than the range. A rewrite begins with a flush, and the flushed file reaches from the lowest key
/// that was written to the highest, often across all tables. Level 0 is merged with all that it overlaps in the level
/// below it, the base level. Only further down does a rewrite take just the files around the range.
/// </remarks>
internal sealed class RewriteCost
{
    /// <summary>What even the smallest rewrite costs, for its new files and their fsyncs.</summary>
    public const long MinBytes = 256 << 10;

    private readonly Database _database;
    private readonly Family _family;
    private readonly long _ofAnyRange = MinBytes;

    // The files of level 0, with the one that the flush will write.
    private readonly TableFile[] _levelZero;

    // The files of the base level, and of each level below it, in key order.
    private readonly TableFile[] _baseLevel;
    private readonly TableFile[][] _lowerLevels;

    public RewriteCost(Database database, Family family)
    {
        _database = database;
        _family = family;
        var files = database.Rocks.ListFiles().ToLookup(static file => Database.FamilyOf(file.Family));
        var baseLevel = database.BaseLevelOf(family);
        _baseLevel = [.. files[family].Where(file => file.Level == baseLevel)];
        _lowerLevels =
        [
            .. files[family]
                .Where(file => file.Level > baseLevel)
                .GroupBy(static file => file.Level)
                .OrderBy(static level => level.Key)
                .Select(static level => level.ToArray()),
        ];
        var (first, last) = family == Family.Rows ? database.Unflushed.Bounds : ([], [byte.MaxValue]);
        _levelZero =
        [
            .. files[family].Where(static file => file.Level == 0),
            new(Family: "", Level: 0, database.MemtableBytesOf(family), first, last),
        ];

        // All families are flushed together, which brings the others closer to their own merge of level 0. The keys of
        // two of them only rise, so their files are not merged.
        foreach (
            var each in files.Where(each => each.Key != family && each.Key is not (Family.Changes or Family.Former))
        )
        {
            var lastMerged = database.BaseLevelOf(each.Key);
            var merged = each.Where(file => file.Level <= lastMerged).Sum(static file => file.Bytes);
            _ofAnyRange += merged / CompactionDebt.FilesToCompact;
        }
    }

    /// <summary>The cost of a range, including both of its keys.</summary>
    public long Of(byte[] first, byte[] last)
    {
        var bytes = _ofAnyRange + OfMergingLevelZero(first, last);
        var above = _baseLevel;
        foreach (var level in _lowerLevels)
        {
            // Whole files move down, and are merged with all that they overlap.
            var moved = Overlapping(above, first, last);
            var from = moved is [var lowest, ..] && IsBefore(lowest.First, first) ? lowest.First : first;
            var to = moved is [.., var highest] && IsBefore(last, highest.Last) ? highest.Last : last;
            bytes += Overlapping(level, from, to).Sum(static file => file.Bytes);
            above = level;
        }

        return bytes;
    }

    /// <summary>About what it adds to move the end of a range from one key to a later one.</summary>
    public long OfExtending(byte[] from, byte[] to) =>
        _lowerLevels.Length > 0 && IsBefore(from, to) ? _database.BytesBetween(_family, from, to) : 0;

    private long OfMergingLevelZero(byte[] first, byte[] last)
    {
        // The files of level 0 overlap each other, so each one that is taken can bring in more.
        TableFile[] taken = [];
        while (Overlapping(_levelZero, first, last) is var found && found.Length > taken.Length)
        {
            taken = found;
            foreach (var file in taken)
            {
                first = IsBefore(file.First, first) ? file.First : first;
                last = IsBefore(last, file.Last) ? file.Last : last;
            }
        }

        return taken.Concat(Overlapping(_baseLevel, first, last)).Sum(static file => file.Bytes);
    }

    private static TableFile[] Overlapping(TableFile[] level, byte[] first, byte[] last) =>
        Array.FindAll(level, file => !IsBefore(file.Last, first) && !IsBefore(last, file.First));
}
