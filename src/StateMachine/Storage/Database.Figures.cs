using System.Globalization;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class is one open RocksDB database: <c>_rocks</c>, with the handles of its column families in <c>_families</c>.
/// This part reads its statistics from RocksDB's properties. RocksDB's event counters are not used, because they would
/// slow down every read and write.
/// </content>
internal sealed partial class Database
{
    public StoreStatistics GetStatistics()
    {
        // The outcomes that are stored under idempotency keys.
        var (outcomes, outcomeBytes) = StoreFormat.ReadOutcomeTotals(this, OutcomeIndex.Own);
        var stalls = _rocks.Property("rocksdb.db-write-stall-stats");
        var families = Enum.GetValues<Family>();
        var written = BytesWritten();
        return new StoreStatistics
        {
            // Former has superseded versions too, and is reported as part of History.
            Families = [.. families.Where(family => family != Family.Former).Select(StatisticsOf)],
            FlushedBytes = written.Flushed,
            WrittenBytes = written.Total,
            RunningCompactions = Number("rocksdb.num-running-compactions"),
            RunningFlushes = Number("rocksdb.num-running-flushes"),
            IsWriteStopped = Number("rocksdb.is-write-stopped") > 0,
            DelayedWriteRate = Number("rocksdb.actual-delayed-write-rate"),
            WriteDelays = families.Sum(family => NumberIn(StallsOf(family), "total-delays")),
            WriteStops =
                NumberIn(stalls, "write-buffer-manager-limit-stops")
                + families.Sum(family => NumberIn(StallsOf(family), "total-stops")),
            // The families share one cache.
            BlockCacheBytes = Number("rocksdb.block-cache-usage", Family.Rows),
            BlockCacheCapacity = Number("rocksdb.block-cache-capacity", Family.Rows),
            WrittenRowBytes = WrittenRows.Bytes,
            TableReaderBytes = MemoryOfReaders(),
            BackgroundErrors = (long)CountBackgroundErrors(),
            StoredOutcomes = outcomes,
            StoredOutcomeBytes = outcomeBytes,
        };
    }

    /// <summary>The bytes that flushes have written, alone and together with compactions.</summary>
    private (long Flushed, long Total) BytesWritten()
    {
        var (flushed, total) = (0L, 0L);
        foreach (var family in _families)
        {
            // RocksDB rounds the flushes to about 1 MiB, and the total, which includes them, to about 10 MiB.
            var text = _rocks.Property("rocksdb.cfstats-no-file-histogram", family);
            var ofFlushes = GibibytesIn(text, "Flush(GB): cumulative ");
            flushed += ofFlushes;
            total += Math.Max(ofFlushes, GibibytesIn(text, "Cumulative compaction: "));
        }

        return (flushed, total);
    }

    /// <summary>
    /// The bytes of memory that the files use outside the cache: their indexes and filters (the readers), and their
    /// first and last keys (the bounds). Expensive to compute.
    /// </summary>
    public long MemoryOfFiles() => MemoryOfReaders() + _rocks.BytesOfBounds();

    private long MemoryOfReaders() =>
        Enum.GetValues<Family>().Sum(family => Number("rocksdb.estimate-table-readers-mem", family));

    private FamilyStatistics StatisticsOf(Family family)
    {
        // Dashboards expect "history" to cover all superseded versions.
        Family[] parts = family == Family.History ? [family, Family.Former] : [family];
        return new(
            NameOf(family),
            FileBytes: parts.Sum(FileBytesOf),
            MemoryBytes: parts.Sum(MemtableBytesOf),
            Keys: parts.Sum(KeysOf),
            NewestFiles: parts.Max(part =>
                long.Parse(
                    _rocks.Property("rocksdb.num-files-at-level0", _families[(int)part]),
                    CultureInfo.InvariantCulture
                )
            ),
            PendingCompactionBytes: parts.Sum(part => Number("rocksdb.estimate-pending-compaction-bytes", part))
        );
    }

    private string StallsOf(Family family) => _rocks.Property("rocksdb.cf-write-stall-stats", _families[(int)family]);

    /// <summary>Extracts one <c>name: number</c> from a property's text.</summary>
    private static long NumberIn(string text, string name)
    {
        var start = text.IndexOf(name + ":", StringComparison.Ordinal);
        Expect.That(start >= 0, "RocksDB's statistics must include write stalls");
        var rest = text.AsSpan(start + name.Length + 1).TrimStart();
        var end = rest.IndexOfAnyExceptInRange('0', '9');
        return long.Parse(end < 0 ? rest : rest[..end], NumberStyles.None, CultureInfo.InvariantCulture);
    }

    /// <summary>Extracts the GiB that follow a label in a property's text, as bytes.</summary>
    private static long GibibytesIn(string text, string label)
    {
        var start = text.IndexOf(label, StringComparison.Ordinal);
        Expect.That(start >= 0, "RocksDB's statistics must include the bytes that it wrote");
        var rest = text.AsSpan(start + label.Length);
        return (long)(double.Parse(rest[..rest.IndexOfAny(' ', ',')], CultureInfo.InvariantCulture) * (1 << 30));
    }

    private long Number(string property) => (long)Math.Min(_rocks.Number(property), long.MaxValue);

    private long Number(string property, Family family) =>
        (long)Math.Min(_rocks.Number(property, _families[(int)family]), long.MaxValue);
}
