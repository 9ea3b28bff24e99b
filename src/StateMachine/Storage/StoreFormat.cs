using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads and checks the format number of a store on disk, and reads the store's other metadata. The formats
/// are: 2, that of a new store; 3, with range clearings and the column family
/// <see cref="Family.Former"/> for superseded versions; 4, with the progress records of subscriptions. These numbers
/// are unrelated to the formats of log entries.
/// </summary>
internal static class StoreFormat
{
    /// <summary>
    /// The newest format. A store moves to a format only when it needs it.
    /// </summary>
    public const byte Current = WithProgress;

    /// <summary>
    /// The format of a store that may have cleared ranges, and superseded versions in <see cref="Family.Former"/>. A
    /// store moves to it when an entry shows that all members can open it.
    /// </summary>
    public const byte WithFormer = 3;

    /// <summary>The format of a store that has had a subscription.</summary>
    public const byte WithProgress = 4;

    /// <summary>
    /// Replaces the format while a large entry is partly written. A journal lets this version recover from a crash at
    /// that point.
    /// </summary>
    public const byte Unfinished = byte.MaxValue;

    // The format of a new store, which has no cleared ranges and does not use the family Former.
    private const byte OfNewStore = 2;

    /// <summary>Checks the format of an existing store, or initializes an empty one.</summary>
    public static void CheckOrInitialize(Database database)
    {
        if (TryReadFormat(database) is not null)
        {
            return;
        }

        // A new store has applied nothing. Its floor, the oldest readable revision, is 0.
        Span<byte> position = stackalloc byte[MetaRecords.PositionLength];
        MetaRecords.WritePosition(position, default(AppliedPosition));
        Span<byte> floor = stackalloc byte[MetaRecords.FloorLength];
        MetaRecords.WriteFloor(floor, 0);
        using var batch = new WriteBatch();
        database.Put(batch, Family.Meta, MetaRecords.FormatKey, [OfNewStore]);
        database.Put(batch, Family.Meta, MetaRecords.AppliedKey, position);
        database.Put(batch, Family.Meta, MetaRecords.FloorKey, floor);
        database.Write(batch);
        database.Flush();
    }

    /// <summary>Returns the store's format. Throws if it is missing or too new.</summary>
    public static byte Check(Database database) =>
        TryReadFormat(database)
        ?? throw new StorageException(
            database.Folder,
            StorageFault.Corrupt,
            "it has no format number, so it was never initialized as a store"
        );

    /// <summary>The format of a store that uses the given features.</summary>
    public static byte Of(bool usesFormer, bool hasProgress) =>
        (usesFormer, hasProgress) switch
        {
            (_, true) => WithProgress,
            (true, _) => WithFormer,
            _ => OfNewStore,
        };

    /// <summary>Whether a store of a known format has had a subscription.</summary>
    public static bool HasProgress(Database database)
    {
        using var record = database.Get(Family.Meta, MetaRecords.FormatKey);
        return ParseFormat(database.Folder, record.Bytes) >= WithProgress;
    }

    /// <summary>Whether a store of a known format keeps versions in <see cref="Family.Former"/>.</summary>
    public static bool UsesFormer(Database database)
    {
        using var record = database.Get(Family.Meta, MetaRecords.FormatKey);
        return ParseFormat(database.Folder, record.Bytes) > OfNewStore;
    }

    /// <summary>Reads the applied position of a store of a known format.</summary>
    public static AppliedPosition ReadPosition(Database database)
    {
        using var applied = database.Get(Family.Meta, MetaRecords.AppliedKey);
        return ParseRecord(database, applied, MetaRecords.ReadPosition);
    }

    /// <summary>The oldest revision that a store of a known format can still read.</summary>
    public static long ReadFloor(Database database)
    {
        using var floor = database.Get(Family.Meta, MetaRecords.FloorKey);
        return ParseRecord(database, floor, MetaRecords.ReadFloor);
    }

    /// <summary>
    /// Reads the number of outcomes that are stored under idempotency keys, and the total length of their records.
    /// </summary>
    public static (long Count, long Bytes) ReadOutcomeTotals(Database database, OutcomeIndex index)
    {
        using var keys = database.Get(Family.Meta, index.TotalsKey);
        return keys.Found ? ParseRecord(database, keys, MetaRecords.ReadOutcomeTotals) : default;
    }

    /// <summary>Parses a metadata record, and reports a missing or malformed one as a corrupt store.</summary>
    private static T ParseRecord<T>(Database database, in PinnedValue record, Func<ReadOnlySpan<byte>, T> read)
    {
        if (!record.Found)
        {
            throw new StorageException(
                database.Folder,
                StorageFault.Corrupt,
                "its applied position or compaction revision is missing"
            );
        }

        try
        {
            return read(record.Bytes);
        }
        catch (ExpectationException damage)
        {
            throw new StorageException(database.Folder, StorageFault.Corrupt, damage.Message, damage);
        }
    }

    /// <summary>The error for a store that lacks families which its format requires.</summary>
    public static StorageException MissingFamiliesError(string folder, IEnumerable<Family> families) =>
        new(
            folder,
            StorageFault.Corrupt,
            $"it lacks the column families {string.Join(", ", families.Order()).ToLowerInvariant()}"
        );

    /// <summary>Reads the format, and checks that the store has its families; null for an empty store.</summary>
    private static byte? TryReadFormat(Database database)
    {
        using var record = database.Get(Family.Meta, MetaRecords.FormatKey);
        if (!record.Found)
        {
            return null;
        }

        var format = ParseFormat(database.Folder, record.Bytes);
        var missing = database.MissingFamilies;
        return missing.Count > 0 ? throw MissingFamiliesError(database.Folder, missing) : format;
    }

    /// <summary>Returns the format number in its record. Throws unless this version can use such a store.</summary>
    private static byte ParseFormat(string folder, ReadOnlySpan<byte> format)
    {
        if (format.Length != 1 || format[0] < OfNewStore)
        {
            throw new StorageException(folder, StorageFault.Corrupt, "its format number is corrupt");
        }

        if (format[0] == Unfinished)
        {
            throw new StorageException(folder, StorageFault.Corrupt, "an entry is partly written");
        }

        return format[0] > Current ? throw NewerFormatError(folder, format[0]) : format[0];
    }

    public static StorageException NewerFormatError(string folder, byte format) =>
        new(
            folder,
            StorageFault.NewerFormat,
            $"its format is {format}, but this version supports up to {Current}: a newer version wrote it"
        );
}
