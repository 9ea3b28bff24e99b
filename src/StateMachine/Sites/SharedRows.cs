using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.StateMachine.Earlier;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Reads and writes the metadata of shared rows. Each row has a <see cref="SharedRecord"/> with its versions in
/// <c>$versions</c>. The versions that have lost a conflict are in <c>$conflicts</c>. A row that still has several
/// concurrent versions also has an entry there: its open conflict. All keys begin with the table's name and the row's
/// key. A row without a record is from before the table was shared.
/// </summary>
public static class SharedRows
{
    /// <summary>The key of this cluster's own row in <c>$sites</c>. It is no valid site name.</summary>
    internal static ReadOnlySpan<byte> LocalSiteKey => "$own"u8;

    /// <summary>
    /// The key of the row in <see cref="SystemTables.Sites"/> that lists the failovers between sites.
    /// </summary>
    public static ReadOnlySpan<byte> FailoversKey => "$failovers"u8;

    /// <summary>Rows from before the sharing have this time, so that any later write wins.</summary>
    private const long BeforeSharing = 1;

    // A row key is used verbatim up to this length. A longer one is cut, and its hash is appended. So even the key of a
    // lost version, with the table's name and a stamp, stays within the 1,024 bytes of a key.
    private const int MaxVerbatimKeyLength = 800;

    /// <summary>
    /// The length of the suffix that turns a record key into the key of a lost version: a zero byte, the time in 19
    /// decimal digits, a hyphen, and the origin in 16 hexadecimal digits.
    /// </summary>
    private const int LostSuffixLength = 1 + 19 + 1 + 16;

    /// <summary>The key of a row's record. The records of one table are adjacent, in the order of its keys.</summary>
    public static byte[] RecordKeyOf(string table, ReadOnlySpan<byte> key) =>
        [
            .. Encoding.UTF8.GetBytes(table),
            0,
            .. key.Length <= MaxVerbatimKeyLength ? key : [.. key[..MaxVerbatimKeyLength], .. SHA256.HashData(key)],
        ];

    /// <summary>
    /// The range of the record keys of a table. It omits the empty row key, under which <see cref="Forgotten"/> is
    /// stored.
    /// </summary>
    public static KeyRange KeysOf(string table) =>
        KeyRange.Prefix(RecordKeyOf(table, [])) with
        {
            // The smallest key that is not empty.
            Start = RecordKeyOf(table, [0]),
        };

    /// <summary>All versions of a row in a read view.</summary>
    /// <param name="baseOrigin">The writer id that the rows from before the table was shared count as having.</param>
    public static SharedRecord Read(
        IRowReader rows,
        string table,
        ReadOnlyMemory<byte> key,
        long revision,
        ulong baseOrigin
    ) =>
        Of(
            key,
            rows.Get(SystemTables.Versions, RecordKeyOf(table, key.Span), revision)?.Value,
            rows.Get(table, key.Span, revision)?.Value,
            baseOrigin
        );

    internal static SiteRules RulesOf(IRowReader rows)
    {
        // A temporary cache, only to parse the local site's row.
        var shared = new SharedTables();
        shared.OnSiteChanged(
            LocalSiteKey,
            (rows.Get(SystemTables.Sites, LocalSiteKey, rows.Position.Revision)?.Value ?? default).Span
        );
        return shared.Rules;
    }

    /// <summary>
    /// The version vector that covers a table's forgotten tombstones: those that were removed once all sites had them.
    /// </summary>
    public static VersionVector Forgotten(IRowReader rows, string table, long revision) =>
        ReplicaRecord.Read(rows.Get(SystemTables.Versions, RecordKeyOf(table, []), revision)?.Value ?? default).Seen;

    /// <summary>All versions of a row, from its stored record and its value. Each is null when there is none.</summary>
    public static SharedRecord Of(
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte>? record,
        ReadOnlyMemory<byte>? value,
        ulong baseOrigin
    )
    {
        if (record is { } stored)
        {
            // The record omits the value that the row itself stores, so add it.
            return SharedRecord.Read(stored).WithValue(value);
        }

        // A row from before the sharing has no record. It counts as one write, which any real write beats.
        if (value is { } old)
        {
            return new SharedRecord(
                key,
                RowVersions.Of(
                    VersionVector.Empty,
                    [new RowVersion(Stamp.At(BeforeSharing, baseOrigin), IsDelete: false, old)]
                )
            );
        }

        return new SharedRecord(key, RowVersions.None);
    }

    /// <summary>
    /// Whether a key of <c>$conflicts</c> is that of a lost version, rather than of an open conflict. It is if a zero
    /// byte starts the stamp's suffix, and that is not the first zero byte, which ends the table's name. A row's own
    /// key has no zero byte.
    /// </summary>
    public static bool IsLostVersionKey(ReadOnlySpan<byte> key) =>
        key.Length > LostSuffixLength
        && key[^LostSuffixLength] == 0
        && key.IndexOf((byte)0) < key.Length - LostSuffixLength;

    /// <summary>
    /// The key of a lost version: its row's record key and its stamp, so that all entries of a row are adjacent.
    /// </summary>
    public static byte[] LostVersionKeyOf(string table, ReadOnlySpan<byte> key, in Stamp stamp) =>
        [
            .. RecordKeyOf(table, key),
            0,
            .. Encoding.ASCII.GetBytes(
                string.Create(NumberFormatInfo.InvariantInfo, $"{stamp.Time:d19}-{stamp.Origin:x16}")
            ),
        ];

    /// <summary>
    /// The time of the latest write in a version vector; at least 1. For shared rows, the numbers in a vector are the
    /// times of the writes.
    /// </summary>
    public static long LatestTimeIn(VersionVector seen)
    {
        var latest = BeforeSharing;
        foreach (var (_, number) in seen.Origins)
        {
            latest = Math.Max(latest, number);
        }

        return latest;
    }

    /// <summary>Whether a stamp is that of a row from before the sharing.</summary>
    internal static bool IsBeforeSharing(Stamp stamp) => stamp.Time == BeforeSharing;

    /// <summary>
    /// Converts a row to the form that is merged by columns. A row from before the sharing counts as a single write of
    /// all its columns.
    /// </summary>
    internal static MergedRow ToMergedRow(RowVersions row, IReadOnlyDictionary<string, ColumnRule> columns) =>
        row.Merged
        ?? (
            row.Newest is { } only
                ? MergedRow.None.Write(only.Stamp, ValueOf(only), head: default, columns)
                : MergedRow.None
        );

    /// <summary>A version's content; null for a delete.</summary>
    internal static ReadOnlyMemory<byte>? ValueOf(RowVersion version) =>
        version.IsDelete ? (ReadOnlyMemory<byte>?)null : version.Content;

    /// <summary>
    /// Stores a row's record, and lists the row among the open conflicts while it has several versions.
    /// </summary>
    internal static void Store(Overlay rows, byte[] recordKey, SharedRecord record, RowVersions before)
    {
        rows.Put(SystemTables.Versions, recordKey, contentType: null, record.ToStored());
        if (record.Versions.Versions.Length > 1)
        {
            // A version with a TTL needs a lease that ends it. The newest version is the row itself, and uses the row's
            // lease. The older ones are only in the record, so this entry is put on a lease for the one that expires
            // first. The result is 0, for no lease, if none of them expires.
            var lease = ExpiryLeases.FindOrCreate(
                rows,
                record.FirstExpiryOfOlderVersions(),
                rows.GetMetadata(SystemTables.Conflicts, recordKey).Lease
            );
            rows.Put(
                SystemTables.Conflicts,
                recordKey,
                SystemTables.ContentType,
                ConflictRecord.Open(record.Key),
                lease
            );
        }
        else if (before.Versions.Length > 1)
        {
            rows.Delete(SystemTables.Conflicts, recordKey);
        }
    }

    /// <summary>Stores a version that lost.</summary>
    /// <param name="winners">The writes that it lost to; null to record none.</param>
    /// <param name="copiedFrom">The id of the site from whose copy of the table it comes; 0 for none.</param>
    /// <returns>False if it was stored already.</returns>
    internal static bool TryStoreLost(
        Overlay rows,
        string table,
        ReadOnlyMemory<byte> key,
        RowVersion lost,
        VersionVector? winners = null,
        ulong copiedFrom = 0
    )
    {
#if CHAOS
        if (Mutant.Is(SiteMutants.DropLoser))
        {
            return false;
        }

#endif
        var recordKey = LostVersionKeyOf(table, key.Span, lost.Stamp);
        if (rows.GetMetadata(SystemTables.Conflicts, recordKey).Exists)
        {
            return false;
        }

        rows.Put(
            SystemTables.Conflicts,
            recordKey,
            SystemTables.ContentType,
            ConflictRecord.Lost(key, lost, rows.Time, winners, copiedFrom)
        );
        return true;
    }
}
