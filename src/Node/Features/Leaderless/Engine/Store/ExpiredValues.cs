using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Frees the values of expired rows in this node's replica, and leaves tombstones. <c>TombstoneSweep</c> calls it with
/// the rows that have expired even by the slowest clock among a majority of the voters. So space is freed while a
/// member is down, although the tombstones themselves can't be removed then.
/// </summary>
internal static class ExpiredValues
{
    /// <summary>
    /// Replaces the records of dead rows by records without values. A merge of two copies of one version keeps the one
    /// without a value, so another replica can't bring the value back.
    /// </summary>
    /// <param name="dead">Rows without a live version. Changed ones are updated in this list.</param>
    public static async Task RemoveAsync(LocalReplica replica, ConflictRule rule, List<StoredReplicaRow> dead)
    {
        var writes = new List<ReplicaWrite>();
        for (var at = 0; at < dead.Count; at++)
        {
            var (storageKey, record) = dead[at];
            if (TombstoneOf(ReplicaRecord.Read(record), rule) is { } tombstone)
            {
                // A row that was written since it was read stays as it is.
                writes.Add(
                    new ReplicaWrite(storageKey, stored => stored.Span.SequenceEqual(record) ? tombstone : stored)
                );
                dead[at] = new StoredReplicaRow(storageKey, tombstone);
            }
        }

        await replica.ApplyAsync(writes);
    }

    /// <summary>
    /// Returns the record without values, or null for no change. A row of a table that merges concurrent writes column
    /// by column (<c>Merged</c>) is left alone: a concurrent update on another replica could still revive it, and would
    /// need its columns.
    /// </summary>
    private static byte[]? TombstoneOf(RowVersions row, ConflictRule rule)
    {
        if (row.Merged is not null || row.Versions.All(version => version.Equals(Tombstones.WithoutValue(version))))
        {
            return null;
        }

        // A table in which the newest write wins stores one version, and no version vector.
        return rule == ConflictRule.Newest
            ? ReplicaRecord.Encode(Tombstones.WithoutValue(row.Newest!))
            : ReplicaRecord.Encode(RowVersions.Of(row.Seen, row.Versions.Select(Tombstones.WithoutValue)));
    }
}
