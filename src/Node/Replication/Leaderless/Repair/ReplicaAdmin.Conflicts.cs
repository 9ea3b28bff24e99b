using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Lists open conflicts. Each replica names the keys whose rows have several versions there, and then each such row is
/// read from all replicas.
/// </content>
internal sealed partial class ReplicaAdmin
{
    /// <summary>Finds rows with several versions in the responding replicas, in key order.</summary>
    /// <param name="table">The table.</param>
    /// <param name="start">The first key; empty to start at the beginning.</param>
    /// <param name="maxRows">The maximum number of rows.</param>
    /// <param name="maxBytes">
    /// Once the values have this many bytes, the next row is the last, and has only its key: the next page's start.
    /// </param>
    /// <param name="stop">Cancels the search.</param>
    public async Task<IReadOnlyList<(byte[] Key, IReadOnlyList<RowView> Versions, string Context)>> FindConflictsAsync(
        Table table,
        ReadOnlyMemory<byte> start,
        int maxRows,
        long maxBytes,
        CancellationToken stop
    )
    {
        var found = new List<(byte[], IReadOnlyList<RowView>, string)>();
        var bytes = 0L;
        // A table's id is the revision that created it.
        var from = StorageKeys.Of(table.Created, start.Span);
        while (
            table.Definition.Conflicts.KeepsConcurrentVersions()
            && await FindConflictKeysAsync(table, from, stop).ConfigureAwait(false) is { Count: > 0 } storageKeys
        )
        {
            foreach (var key in storageKeys.Select(storageKey => storageKey[StorageKeys.PrefixLength..]))
            {
                var fromAllReachable = new RowOptions(R: RowOptions.All, Sloppy: true);
                var outcome = await rows.ReadAsync(table, key, fromAllReachable, stop).ConfigureAwait(false);

                // The read may show one version only: versions that have expired or are equal are no conflict.
                if (outcome is RowOutcome.Found { Versions.Count: > 1 } conflict)
                {
                    if (bytes >= maxBytes)
                    {
                        return [.. found, (key, [], "")];
                    }

                    // Copy the values, so that they don't retain the record, whose expired versions no limit counts.
                    var versions = conflict.Versions.Select(static one => one with { Value = one.Value.ToArray() });
                    found.Add((key, [.. versions], conflict.Context));
                    bytes += conflict.Versions.Sum(version => (long)version.Value.Length);
                }

                if (found.Count == maxRows)
                {
                    return found;
                }
            }

            // Continue at the smallest key after the last one.
            from = [.. storageKeys[^1], 0];
        }

        return found;
    }

    /// <summary>
    /// Returns the first keys, from a given one on, whose rows have several versions in any replica that responds.
    /// </summary>
    private async Task<List<byte[]>> FindConflictKeysAsync(Table table, byte[] from, CancellationToken stop)
    {
        // The request's storage key is the start key within the table's first partition. From that partition's id the
        // receiver tells whether the table is placed. The argument says how many partitions to search.
        var request = new ReplicaRequest(
            ReplicaRequestKind.Conflicts,
            Partitions.WithPartition(Partitions.Of(table).First(), from),
            Argument: (ulong)Partitions.CountOf(table),
            Record: default
        );
        // Ask this node, and every other one that is not known to be down.
        var responses = await Task.WhenAll(
                NodesOf(table)
                    .Where(node =>
                        node == services.Options.Node || !services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown
                    )
                    .Select(node => server.RequestAsync(node, [request], stop, PeerChannel.CopyReads))
            )
            .ConfigureAwait(false);

        // A node that has failed gives null, and is skipped. Each reply lists at most one page of keys, so only the
        // first page of their union is certain to have no gaps.
        return
        [
            .. responses
                .SelectMany(response => response is [var reply] ? RowHashes.Read(reply.Record, out _) : [])
                .Select(rowHash => rowHash.StorageKey)
                .Distinct(StorageKeyComparer.Instance)
                .Order(StorageKeyComparer.Instance)
                .Take(ReplicaPage.MaxRows),
        ];
    }
}
