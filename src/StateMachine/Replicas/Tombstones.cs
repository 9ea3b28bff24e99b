using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Recognizes and builds the records of deleted and expired rows in tables without a leader. Times are microseconds
/// since 1970.
/// </summary>
public static class Tombstones
{
    /// <summary>
    /// The value that replaces the JSON of an expired version, to free its space. The stamp stays, and of two contents
    /// with one stamp the greater bytes win. These bytes beat any row: the closing brace sorts after the quote that
    /// starts a first member, and the trailing space beats an empty object. A delete can't be used instead, because it
    /// would also win over a later expiry that another replica has for that version.
    /// </summary>
    private static readonly byte[] _noValue = "{} "u8.ToArray();

    /// <summary>Whether a version is neither a delete nor expired.</summary>
    public static bool IsLive(RowVersion version, long now)
    {
        if (version.IsDelete)
        {
            return false;
        }

        var content = ReplicaValue.Read(version.Content);
        var hasExpired = content.ExpiryOf(version.Stamp.Time) <= now;
        return !hasExpired && !content.Value.Span.SequenceEqual(_noValue);
    }

    /// <summary>An expired version without its value. A delete stays as it is.</summary>
    public static RowVersion WithoutValue(RowVersion expired) =>
        expired.IsDelete
            ? expired
            : expired with
            {
                Content = (ReplicaValue.Read(expired.Content) with { Value = _noValue }).Encode(),
            };

    /// <summary>
    /// Whether a row has no live version, and no stamp from the future, which a later write would have to exceed.
    /// </summary>
    public static bool IsDead(RowVersions row, long now) =>
        Latest(row.Seen) <= now && !row.Versions.Any(version => IsLive(version, now));

    /// <summary>
    /// The time of the latest write that was seen; 0 for none. In tables without a leader, a write's number in a
    /// version vector is its time.
    /// </summary>
    public static long Latest(VersionVector seen)
    {
        var latest = 0L;
        foreach (var (_, number) in seen.Origins)
        {
            latest = Math.Max(latest, number);
        }

        return latest;
    }

    /// <summary>
    /// Returns the record of a deleted or expired merged row (one that is merged column by column) without its columns.
    /// Replicas remove a tombstone one after the other, and a row that is recreated on the first must not get old
    /// columns from the last.
    /// </summary>
    /// <returns>Null when the record has no columns.</returns>
    public static byte[]? WithoutColumns(ReadOnlyMemory<byte> record) =>
        ReplicaRecord.Read(record).Merged switch
        {
            // The row has expired, but still has its branches (one for each concurrent write) with their columns.
            // WithHeads removes each branch for which the callback returns null.
            { IsBranched: true, Exists: true } row => ReplicaRecord.Encode(
                RowVersions.Of(row.WithHeads(static (_, _) => null))
            ),
            // Any other row that still has columns: keep only its version vector and the stamp of its last write.
            { Columns.IsEmpty: false } row => ReplicaRecord.Encode(
                RowVersions.Of(new MergedRow(row.Seen, writes: [], row.Last, head: default, MergedRow.None.Columns))
            ),
            _ => null,
        };
}
