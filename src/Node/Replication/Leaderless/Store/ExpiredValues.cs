using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Frees the values of expired rows in this node's replica, and leaves tombstones. Unlike removing a tombstone, this
/// needs no other member.
/// </summary>
internal static class ExpiredValues
{
    /// <summary>
    /// Replaces the records of dead rows by records without values, which win over the originals in every merge.
    /// </summary>
    /// <param name="copy">The replica.</param>
    /// <param name="rule">The table's conflict rule.</param>
    /// <param name="dead">Rows without a live version. Changed ones are updated in this list.</param>
    public static async Task RemoveAsync(LocalCopy copy, ConflictRule rule, List<KeptRow> dead)
    {
        var writes = new List<CopyWrite>();
        for (var at = 0; at < dead.Count; at++)
        {
            var (place, record) = dead[at];
            if (TombstoneOf(CopyRecord.Read(record), rule) is { } bare)
            {
                writes.Add(new CopyWrite(place, kept => kept.Span.SequenceEqual(record) ? bare : kept));
                dead[at] = new KeptRow(place, bare);
            }
        }

        await copy.ApplyAsync(writes).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the record without values, or null for no change. A merged row keeps its columns until all members know
    /// that it is dead, because a concurrent update would need them.
    /// </summary>
    private static byte[]? TombstoneOf(RowVersions row, ConflictRule rule)
    {
        if (row.Merged is not null || row.Versions.All(version => version.Equals(Tombstones.WithoutValue(version))))
        {
            return null;
        }

        return rule == ConflictRule.Newest
            ? CopyRecord.Encode(Tombstones.WithoutValue(row.Newest!))
            : CopyRecord.Encode(RowVersions.Of(row.Seen, row.Versions.Select(Tombstones.WithoutValue)));
    }
}
