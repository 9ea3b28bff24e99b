using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Builds the record that gives a row of a table without a leader a new TTL. This does not count as a new write: the
/// row's versions keep their stamps (time and writer), so a concurrent write or delete still replaces them.
/// </summary>
internal static class ExpiryMove
{
    /// <summary>Builds the row's new record.</summary>
    /// <param name="ttlMs">The new TTL, from now; 0 for no expiry.</param>
    /// <param name="now">The time at which the row was found live, in microseconds since 1970.</param>
    public static byte[] BuildRecord(ConflictRule rule, RowVersions row, long ttlMs, ReplicaClock clock, long now)
    {
        // In a table that merges concurrent writes column by column, each of those writes has its own metadata (head)
        // with an expiry. Leave out the expired writes, and change the others.
        if (row.Merged is { } merged)
        {
            var unexpired = MergedRowExpiry.At(merged, now);
            return ReplicaRecord.Encode(RowVersions.Of(MergedRowExpiry.MapHeads(unexpired, WithNewExpiry)));
        }

        // Deleted and expired versions stay as they are, so that none is revived.
        var versions = row.Versions.Select(version =>
            Tombstones.IsLive(version, now)
                ? version with
                {
                    Content = WithNewExpiry(version.Stamp, ReplicaValue.Read(version.Content)).Encode(),
                }
                : version
        );
        // Where the newest version wins, a record has only that version, and no version vector.
        return rule == ConflictRule.Newest
            ? ReplicaRecord.Encode(versions.First())
            : ReplicaRecord.Encode(RowVersions.Of(row.Seen, versions));

        ReplicaValue WithNewExpiry(Stamp stamp, ReplicaValue content)
        {
            long? expiresAt = ttlMs == 0 ? null : now + (TimeSpan.MicrosecondsPerMillisecond * ttlMs);
            // An expiry is stored relative to the time of the version's stamp. Of two concurrent changes of the same
            // version's expiry, the one with the later ExpiryChangedAt wins.
            return content.WithExpiry(expiresAt, stamp.Time) with
            {
                ExpiryChangedAt = clock.Next(Math.Max(content.ExpiryChangedAt, stamp.Time)),
            };
        }
    }
}
