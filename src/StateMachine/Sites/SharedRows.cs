using System.Security.Cryptography;
using System.Text;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Rows of tables that several clusters share. Each write gets a stamp here, and versions that come from elsewhere are merged with what is
/// here: whatever the order in which they come, and however often, all sites end with the same.
/// </summary>
public static class SharedRows
{
    /// <summary>The key of this cluster's own row among the sites. No site can be called so.</summary>
    internal static ReadOnlySpan<byte> Own => "$own"u8;

    /// <summary>Rows that are older than the sharing have this time, so that any write that knew of it wins.</summary>
    private const long BeforeSharing = 1;

    /// <summary>The longest part of a key that stands in a record's own key as it is.</summary>
    private const int LongestPlain = 800;

    /// <summary>How long a stamp is behind a place: a NUL, the time, a hyphen and the origin.</summary>
    private const int StampLength = 1 + 19 + 1 + 16;

    /// <summary>The key under which something is kept beside a row: records of one table stand together, in the order of its keys.</summary>
    public static byte[] KeyOf(string table, ReadOnlySpan<byte> key) =>
        [.. Encoding.UTF8.GetBytes(table), 0, .. key.Length <= LongestPlain ? key : [.. key[..LongestPlain], .. SHA256.HashData(key)]];

    /// <summary>The keys of what is kept beside the rows of a table.</summary>
    public static KeyRange KeysOf(string table) => KeyRange.Prefix((byte[])[.. Encoding.UTF8.GetBytes(table), 0]);

    /// <summary>All versions of a row in a read view.</summary>
    /// <param name="rows">The view.</param>
    /// <param name="table">The table.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="revision">The revision to look at.</param>
    /// <param name="origin">This cluster's id.</param>
    public static SharedRecord Read(IRowReader rows, string table, ReadOnlyMemory<byte> key, long revision, ulong origin) => Of(
        key, rows.Get(SystemTables.Versions, KeyOf(table, key.Span), revision)?.Value, rows.Get(table, key.Span, revision)?.Value, origin);

    /// <summary>Merges versions of another site into a row, or does a write that says which versions it replaces.</summary>
    /// <returns>Whether that changed anything.</returns>
    internal static bool Merge(ITransactionRows rows, string table, SharedRecord theirs, SharedTables shared)
    {
        if (shared.Find(table) is not { } rule)
        {
            // The sharing was ended while this came.
            return false;
        }

        var key = theirs.Key.Span;
        if (theirs.IsWrite && shared.FindHome(table, key) is { } home)
        {
            rows.Fail(FailureKind.NotHome, Elsewhere(table, key, home));
            return false;
        }

        var place = KeyOf(table, key);
        var mine = Of(theirs.Key, rows.Find(SystemTables.Versions, place)?.Value, rows.Find(table, key)?.Value, shared.Origin).Versions;
        var now = Versions.Stamp.At(Math.Max(rows.Time, (mine.Newest?.Stamp.Time ?? BeforeSharing) + 1), shared.Origin);
        var both = shared.FindColumns(table) is { } columns ? MergeColumns(mine, theirs, now, columns)
            : theirs.IsWrite ? mine.Write(theirs.Versions.Seen.Without(SharedRecord.Unstamped), theirs.Versions.Newest! with { Stamp = now })
            : mine.Merge(theirs.Versions);
        if (both.Seen.Equals(mine.Seen) && both.Versions.SequenceEqual(mine.Versions))
        {
            return false;
        }

        if (both.Merged is null)
        {
            both = Decide(rows, place, theirs.Key, rule, mine, both, shared);
        }
        else if (!mine.Seen.Covers(theirs.Versions.Seen) && !theirs.Versions.Seen.Covers(mine.Seen))
        {
            shared.Conflicts.Add(rule, 1);
        }

        Store(rows, table, new SharedRecord(theirs.Key, both));
        if (both.Newest is { IsDelete: false } newest)
        {
            if (rows.Find(table, key)?.Value.Span.SequenceEqual(newest.Content.Span) != true)
            {
                rows.Put(table, key, SystemTables.ContentType, newest.Content);
            }
        }
        else
        {
            rows.Delete(table, key);
        }

        return true;
    }

    /// <summary>Drops the versions that the rule has lose: whoever merges the same drops the same. What two writers agree on is no conflict.</summary>
    private static RowVersions Decide(
        ITransactionRows rows, byte[] place, ReadOnlyMemory<byte> key, ConflictRule rule, RowVersions before, RowVersions both, SharedTables shared)
    {
        both = RowVersions.Of(both.Seen, both.Versions.DistinctBy(static version => version, SameContent.Instance));
        shared.Conflicts.Add(rule, Math.Max(0, both.Versions.Length - Math.Max(1, before.Versions.Length)));
        if (both.Versions.Length <= 1 || rule.KeepsAll())
        {
            return both;
        }

        foreach (var lost in both.Versions.Skip(1))
        {
            rows.Put(SystemTables.Conflicts, LostKey(place, lost.Stamp), SystemTables.ContentType, ConflictRecord.Lost(key, lost, rows.Time));
        }

        return RowVersions.Of(both.Seen, [both.Versions[0]]);
    }

    private static RowVersions MergeColumns(RowVersions mine, SharedRecord theirs, in Stamp now, IReadOnlyDictionary<string, ColumnRule> columns)
    {
        var here = InColumns(mine, columns);
        return RowVersions.Of(theirs.IsWrite
            ? here.Write(now, theirs.Versions.Newest is { IsDelete: false } written ? written.Content : (ReadOnlyMemory<byte>?)null, default, columns)
            : here.Merge(InColumns(theirs.Versions, columns)));
    }

    /// <summary>A row by its columns; one that is older than the sharing was written at once.</summary>
    private static MergedRow InColumns(RowVersions row, IReadOnlyDictionary<string, ColumnRule> columns) =>
        row.Merged ?? (row.Newest is { } only ? MergedRow.None.Write(only.Stamp, only.IsDelete ? (ReadOnlyMemory<byte>?)null : only.Content, default, columns) : MergedRow.None);

    /// <summary>Finds out why what a client wrote can't be: another cluster alone writes a row, or a writer must choose from its versions.</summary>
    internal static (FailureKind Kind, string Why)? Refuse(Overlay rows, SharedTables shared)
    {
        foreach (var row in rows.Changes)
        {
            var table = Encoding.UTF8.GetString(row.Id.Table);
            if (shared.Find(table) is not (ConflictRule.Prompt or ConflictRule.Home) || Expired(rows, row))
            {
                continue;
            }

            var record = rows.Find(SystemTables.Versions, KeyOf(table, row.Id.Key));
            if (record?.Revision == rows.Revision)
            {
                // It was merged.
                continue;
            }

            if (shared.FindHome(table, row.Id.Key) is { } site)
            {
                return (FailureKind.NotHome, Elsewhere(table, row.Id.Key, site));
            }

            if (shared.Find(table) == ConflictRule.Prompt && record is not null && SharedRecord.Read(record.Value).Versions.Versions.Length > 1)
            {
                return (FailureKind.ConflictOpen,
                    $"row '{Encoding.UTF8.GetString(row.Id.Key)}' of {table} has several versions, and a writer must choose: "
                    + "read them with ?conflicts=true, and send their context as Raft-Resolve; nothing changed");
            }
        }

        return null;
    }

    private static string Elsewhere(string table, ReadOnlySpan<byte> key, string site) =>
        $"row '{Encoding.UTF8.GetString(key)}' of {table} is written at the site {site} alone; nothing changed";

    /// <summary>Whether a row went with its lease, which no writer is asked about.</summary>
    private static bool Expired(Overlay rows, OverlayRow row) =>
        !row.Held.Exists && row.Before.Lease > 0 && !rows.Look(SystemTables.Leases, Leases.LeaseRecord.KeyOf(row.Before.Lease)).Exists;

    /// <summary>Stamps what a client's transaction wrote: it replaces all versions that this cluster has.</summary>
    internal static void Stamp(Overlay rows, SharedTables shared)
    {
        var written = rows.Changes
            .Select(row => (Table: Encoding.UTF8.GetString(row.Id.Table), row.Id.Key, row.Held.Exists))
            .Where(row => shared.Find(row.Table) is not null)
            .ToList();
        if (written.Count == 0)
        {
            return;
        }

        var (stamped, time) = (new List<(string Table, byte[] Key, bool Exists, RowVersions Before)>(written.Count), rows.Time);
        foreach (var (table, key, exists) in written)
        {
            var place = KeyOf(table, key);
            // What a merge wrote has its stamps already.
            if (rows.Look(SystemTables.Versions, place).Revision != rows.Revision)
            {
                var before = rows.Find(SystemTables.Versions, place) is { } record ? SharedRecord.Read(record.Value).Versions : RowVersions.None;
                stamped.Add((table, key, exists, before));
                time = Math.Max(time, (before.Newest?.Stamp.Time ?? BeforeSharing) + 1);
            }
        }

        foreach (var (table, key, exists, before) in stamped)
        {
            var stamp = Versions.Stamp.At(time, shared.Origin);
            if (shared.FindColumns(table) is not { } columns)
            {
                Store(rows, table, new SharedRecord(key, before.Write(before.Seen, new RowVersion(stamp, IsDelete: !exists, default))));
                continue;
            }

            var row = rows.Find(table, key);
            var merged = RowVersions.Of(InColumns(before, columns).Write(stamp, row?.Value, default, columns));
            Store(rows, table, new SharedRecord(key, merged));
            if (row is not null && !row.Value.Span.SequenceEqual(merged.Newest!.Content.Span))
            {
                // All sites have it with the same bytes.
                rows.Put(table, key, row.ContentType, merged.Newest.Content, row.Lease);
            }
        }
    }

    private static SharedRecord Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? record, ReadOnlyMemory<byte>? value, ulong origin) =>
        record is { } kept ? SharedRecord.Read(kept).With(value)
        : value is { } old ? new SharedRecord(key, RowVersions.Of(Seen.Nothing, [new RowVersion(Versions.Stamp.At(BeforeSharing, origin), IsDelete: false, old)]))
        : new SharedRecord(key, RowVersions.None);

    private static void Store(ITransactionRows rows, string table, SharedRecord record)
    {
        var place = KeyOf(table, record.Key.Span);
        rows.Put(SystemTables.Versions, place, null, record.ToStored());
        if (record.Versions.Versions.Length > 1)
        {
            rows.Put(SystemTables.Conflicts, place, SystemTables.ContentType, ConflictRecord.Open(record.Key));
        }
        else
        {
            rows.Delete(SystemTables.Conflicts, place);
        }
    }

    /// <summary>Whether a key of <see cref="SystemTables.Conflicts"/> is of a version that lost, and not of a row with several.</summary>
    internal static bool IsLost(ReadOnlySpan<byte> key) =>
        key.Length > StampLength && key[^StampLength] == 0 && key.IndexOf((byte)0) < key.Length - StampLength;

    /// <summary>Behind the row's own place, so that all that is known of a row stands together.</summary>
    private static byte[] LostKey(byte[] place, in Stamp stamp) =>
        [.. place, 0, .. Encoding.ASCII.GetBytes(string.Create(System.Globalization.NumberFormatInfo.InvariantInfo, $"{stamp.Time:d19}-{stamp.Origin:x16}"))];
}

/// <summary>Versions that say the same, whoever wrote them.</summary>
file sealed class SameContent : IEqualityComparer<RowVersion>
{
    public static readonly SameContent Instance = new();

    public bool Equals(RowVersion? one, RowVersion? other) =>
        one!.IsDelete == other!.IsDelete && one.Content.Span.SequenceEqual(other.Content.Span);

    public int GetHashCode(RowVersion version) => version.Content.Length;
}
