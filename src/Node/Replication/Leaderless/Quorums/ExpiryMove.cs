using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Builds the record that changes when a row of a table without a leader expires. The row's versions keep their stamps
/// (time and writer), so a write or delete that replaces one of them also replaces it with its new expiry.
/// </summary>
internal static class ExpiryMove
{
    /// <summary>Builds the row's new record.</summary>
    /// <param name="rule">The table's conflict rule.</param>
    /// <param name="row">The row.</param>
    /// <param name="ttlMs">The new TTL, from now; 0 for no expiry.</param>
    /// <param name="clock">Assigns timestamps.</param>
    /// <param name="now">A time at which the row is live.</param>
    public static byte[] BuildRecord(ConflictRule rule, RowVersions row, long ttlMs, ReplicaClock clock, long now)
    {
        // A merged row (one whose columns merge concurrent writes) keeps its expiry in heads: the metadata of the
        // writes that it consists of.
        if (row.Merged is { } merged)
        {
            return ReplicaRecord.Encode(
                RowVersions.Of(MergedRowExpiry.MapHeads(MergedRowExpiry.At(merged, now), WithNewExpiry))
            );
        }

        var moved = row.Versions.Select(version =>
            Tombstones.IsLive(version, now)
                ? version with
                {
                    Content = WithNewExpiry(version.Stamp, ReplicaValue.Read(version.Content)).Encode(),
                }
                : version
        );
        return rule == ConflictRule.Newest
            ? ReplicaRecord.Encode(moved.First())
            : ReplicaRecord.Encode(RowVersions.Of(row.Seen, moved));

        // The time of the change decides between concurrent changes of the same version's expiry.
        ReplicaValue WithNewExpiry(Stamp stamp, ReplicaValue content) =>
            content.WithExpiry(ttlMs == 0 ? null : now + (1000 * ttlMs), stamp.Time) with
            {
                ExpiryChangedAt = clock.Next(Math.Max(content.ExpiryChangedAt, stamp.Time)),
            };
    }
}
