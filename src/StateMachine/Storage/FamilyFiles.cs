using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>The totals of a column family's files.</summary>
/// <param name="Bytes">How long they are.</param>
/// <param name="Entries">The number of entries, including deletion markers.</param>
/// <param name="Removals">The number of deletion markers.</param>
/// <param name="KeyBytes">How long the entries' keys are.</param>
/// <param name="ValueBytes">How long their values are, before compression.</param>
internal readonly record struct FamilyFiles(long Bytes, long Entries, long Removals, long KeyBytes, long ValueBytes)
{
    /// <summary>
    /// Sums the properties stored in a family's files. RocksDB's own counters are reset at each start.
    /// </summary>
    public static FamilyFiles Of(RocksFolder rocks, nint family)
    {
        var properties = rocks.Property("rocksdb.aggregated-table-properties", family);
        return new FamilyFiles(
            (long)rocks.Number("rocksdb.live-sst-files-size", family),
            NumberIn(properties, "# entries"),
            NumberIn(properties, "# deletions"),
            NumberIn(properties, "raw key size"),
            NumberIn(properties, "raw value size")
        );
    }

    /// <summary>Extracts one number from a property's text: <c>name=number; …</c>.</summary>
    private static long NumberIn(string properties, string name)
    {
        foreach (var part in properties.AsSpan().Split(';'))
        {
            var text = properties.AsSpan(part).Trim();
            if (text.StartsWith(name, StringComparison.Ordinal) && text[name.Length..] is ['=', .. var number])
            {
                return long.Parse(
                    number,
                    System.Globalization.NumberStyles.None,
                    System.Globalization.CultureInfo.InvariantCulture
                );
            }
        }

        throw new ExpectationException($"RocksDB did not report the property '{name}' of its files");
    }
}
