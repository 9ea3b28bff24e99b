using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The statistics of one node's replica of a table, for operators.</summary>
/// <param name="Deleted">How many tombstones it has, of deleted and of expired rows.</param>
/// <param name="Hash">A hash over all its records, which is the same for equal replicas.</param>
/// <param name="IsComplete">Whether it has every write that it acknowledged, and so serves reads.</param>
internal sealed record ReplicaStatistics(long Rows, long Deleted, ulong Hash, bool IsComplete)
{
    /// <summary>
    /// How many hinted rows it has, of partitions that it does not own; null for a table that all voters store.
    /// </summary>
    public long? HintedRows { get; init; }

    /// <summary>
    /// Counts the first page of a range, and encodes the result: <c>rows:i64, deleted:i64, hash:u64, the key at which
    /// the rest starts</c>. Rows that have expired by <paramref name="now"/>, in microseconds since 1970, count as
    /// deleted.
    /// </summary>
    public static byte[] CountPage(LocalReplica replica, StorageKeyRange range, long now)
    {
        var page = ReplicaPage.Read(replica, range);
        // A record that can't be read counts as a row.
        var rows = page.Rows.LongCount(row =>
            ReplicaRecord.TryRead(row.Record)?.Versions.Any(version => Tombstones.IsLive(version, now)) ?? true
        );
        return
        [
            .. BitConverter.GetBytes(rows),
            .. BitConverter.GetBytes(page.Rows.Count - rows),
            .. BitConverter.GetBytes(page.Hash()),
            .. page.Range.To,
        ];
    }

    /// <summary>
    /// Returns these statistics plus one page that a replica has counted with <see cref="CountPage"/>.
    /// <paramref name="next"/> is the key at which the next page starts.
    /// </summary>
    public ReplicaStatistics AddPage(ReplicaResponse response, out byte[] next)
    {
        // The response's Record holds the bytes that CountPage has encoded.
        var reader = SpanReader.OfUntrusted(response.Record.Span);
        var sum = new ReplicaStatistics(
            Rows + reader.I64(),
            Deleted + reader.I64(),
            // A page's hash is the sum of its rows' hashes, so the total does not depend on where pages end.
            unchecked(Hash + reader.U64()),
            IsComplete && response.Completeness != Completeness.Incomplete
        );
        next = reader.Rest().ToArray();
        return sum;
    }
}
