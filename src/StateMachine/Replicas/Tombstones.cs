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
    /// The value that replaces the JSON of an expired version, to free its space.
    /// </summary>
    /// <remarks>
    /// The version keeps its stamp, so another replica may still have the full JSON under the same stamp. A merge then
    /// keeps the greater bytes, and these are greater than any row's:
    /// <code>
    /// {"a":1}   is less, because the quote sorts before the closing brace
    /// {}        is less, because it lacks the trailing space
    /// </code>
    /// Turning the version into a delete would free the space too. But another replica may have a later expiry for the
    /// version, and a delete would override that.
    /// </remarks>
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
    /// Whether a row's record may be cleaned up: all its versions are deleted or expired, and none of its writes has a
    /// time in the future. Such a record must stay, because the row's next write needs an even later time.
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
    /// A sweep writes that to all replicas before it removes the tombstone. Otherwise replica A could remove it first,
    /// and a client create the row again there. A merge with B's tombstone would then add the old columns to it.
    /// </summary>
    /// <returns>Null when the record has no columns.</returns>
    public static byte[]? WithoutColumns(ReadOnlyMemory<byte> record)
    {
        if (ReplicaRecord.Read(record).Merged is not { } row)
        {
            return null;
        }

        // In the newer form, each write has a branch with its own columns. A delete has removed them already, but a row
        // that has only expired still has them, and still counts as existing.
        if (row is { IsBranched: true, Exists: true })
        {
            // Mapping a branch's head to null removes the branch. The state of the sums stays, because a write that
            // recreates the row needs it to cancel the old amounts.
            var withoutBranches = row.WithHeads(static (_, _) => null);
            return ReplicaRecord.Encode(RowVersions.Of(withoutBranches));
        }

        if (row.Columns.IsEmpty)
        {
            return null;
        }

        // The older form keeps its columns even after a delete. Keep only its version vector and its last stamp.
        var emptied = new MergedRow(row.Seen, writes: [], row.Last, head: default, MergedRow.None.Columns);
        return ReplicaRecord.Encode(RowVersions.Of(emptied));
    }
}
