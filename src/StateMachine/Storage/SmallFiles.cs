using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Merges small table files. Where keys only rise, as in the change log, RocksDB moves each flushed file down as it is,
/// and keeps all of them open. For one thread.
/// </summary>
internal sealed class SmallFiles(Database database)
{
    private const long MaxFileBytes = 1 << 20;
    private const int MinFiles = 8;
    private const long MaxRunBytes = 32 << 20;

    // A rewrite also takes the files of other levels in its range. Where those are large, RocksDB merges by itself.
    private const long MaxRewriteBytes = 2 * MaxRunBytes;

    // The version of the files when there was last nothing to merge, which saves listing them every second.
    private ulong _checkedAt;

    /// <summary>Merges one run of neighbouring small files, and returns whether it did.</summary>
    public bool TryMerge(Func<long> freeSpace)
    {
        var version = VersionOfFiles();
        if (version == _checkedAt || database.Debt.IsHigh)
        {
            return false;
        }

        foreach (var run in Runs().Where(static run => run.Count >= MinFiles))
        {
            var (family, first, last) = (Database.FamilyOf(run[0].Family), run[0].First, run[^1].Last);
            var bytes = database.BytesBetween(family, first, last);
            if (bytes > MaxRewriteBytes)
            {
                continue;
            }

            if (freeSpace() < bytes + database.MemtableBytes() + SpaceReclaim.Margin)
            {
                return false;
            }

            // RocksDB may decline without an error.
            database.Rewrite(family, first, last);
            if (VersionOfFiles() != version)
            {
                return true;
            }
        }

        _checkedAt = version;
        return false;
    }

    /// <summary>Rises whenever a file is added, removed or moved.</summary>
    private ulong VersionOfFiles()
    {
        var sum = 0UL;
        foreach (var family in database.Rocks.Families)
        {
            sum += database.Rocks.Number("rocksdb.current-super-version-number", family);
        }

        return sum;
    }

    private IEnumerable<List<TableFile>> Runs()
    {
        var files = database.Rocks.ListFiles().Where(static file => file.Level > 0);
        foreach (var level in files.GroupBy(static file => (file.Family, file.Level)))
        {
            List<TableFile> run = [];
            var bytes = 0L;
            foreach (var file in level)
            {
                if (file.Bytes <= MaxFileBytes && (bytes += file.Bytes) <= MaxRunBytes)
                {
                    run.Add(file);
                    continue;
                }

                yield return run;
                (run, bytes) = ([], 0);
            }

            yield return run;
        }
    }
}
