using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the operators' commands on all replicas of a table without a leader. This part lists open conflicts:
/// rows with several concurrent versions, which stay until a client resolves them. Each replica names the keys whose
/// rows have several versions there. Each such row is then read from all replicas, as a client would read it, because
/// another replica may already have the write that resolves the conflict. <c>rows</c> performs that read, and
/// <c>server</c> sends a request to any replica, including this node's.
/// </content>
internal sealed partial class ReplicaAdmin
{
    /// <summary>Finds rows with several versions in the responding replicas, in key order.</summary>
    /// <param name="start">The first key; empty to start at the beginning.</param>
    /// <param name="maxBytes">
    /// Once the values have this many bytes, the list ends with the key of the next conflict, without its versions. The
    /// client continues from that key.
    /// </param>
    /// <returns>Each row's key, its live versions, and the context with which a write replaces them.</returns>
    public async Task<IReadOnlyList<(byte[] Key, IReadOnlyList<RowView> Versions, string Context)>> FindConflictsAsync(
        Table table,
        ReadOnlyMemory<byte> start,
        int maxRows,
        long maxBytes,
        CancellationToken stop
    )
    {
        var found = new List<(byte[], IReadOnlyList<RowView>, string)>();
        if (!table.Definition.Conflicts.KeepsConcurrentVersions())
        {
            // The table's rule resolves every conflict by itself.
            return found;
        }

        var bytes = 0L;
        var fromKey = start.ToArray();
        while (await FindConflictKeysAsync(table, fromKey, stop) is { Count: > 0 } keys)
        {
            foreach (var key in keys)
            {
                var fromAllReachable = new RowOptions(R: RowOptions.All, Sloppy: true);
                var outcome = await rows.ReadAsync(table, key, fromAllReachable, stop);

                // Skip a row whose read fails or shows one version only. Expired and equal versions are no conflict.
                if (outcome is RowOutcome.Found { Versions.Count: > 1 } conflict)
                {
                    if (bytes >= maxBytes)
                    {
                        // Only the key, with no versions and no context.
                        return [.. found, (key, [], "")];
                    }

                    found.Add((key, CopyValues(conflict.Versions), conflict.Context));
                    bytes += conflict.Versions.Sum(version => (long)version.Value.Length);
                }

                if (found.Count == maxRows)
                {
                    return found;
                }
            }

            // Continue at the smallest key after the last one, which is that key followed by a zero byte.
            fromKey = [.. keys[^1], 0];
        }

        return found;
    }

    /// <summary>
    /// Each value is a slice of its row's record, and would keep the expired versions in memory too. The limit of bytes
    /// does not count those, so the values are copied.
    /// </summary>
    private static RowView[] CopyValues(IEnumerable<RowView> versions) =>
        [.. versions.Select(static version => version with { Value = version.Value.ToArray() })];

    /// <summary>
    /// Returns the first row keys, from a given one on, whose rows have several versions in any replica that responds.
    /// </summary>
    private async Task<List<byte[]>> FindConflictKeysAsync(Table table, byte[] fromKey, CancellationToken stop)
    {
        // A storage key is a partition's id followed by a row key. The request names the first partition, and how many
        // to search. A table that is not placed is a single partition with the table's id, and its count is 0.
        var firstPartition = Partitions.Of(table).First();
        var request = new ReplicaRequest(
            ReplicaRequestKind.Conflicts,
            StorageKeys.Of(firstPartition, fromKey),
            Argument: (ulong)Partitions.CountOf(table),
            Record: default
        );

        // Ask all nodes that may have rows of the table, but don't wait for those that are known to be down.
        var nodes = NodesOf(table)
            .Where(node =>
                node == services.Options.Node || !services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown
            );
        var requests = nodes.Select(node => server.RequestAsync(node, [request], stop, PeerChannel.CopyReads));
        return FirstKeysOf(await Task.WhenAll(requests));
    }

    /// <summary>Merges the nodes' lists of storage keys, and returns the first row keys, in order.</summary>
    /// <remarks>
    /// Each list is cut off at <c>MaxRows</c> keys, so only that many keys of the union are certain to have no gaps.
    /// For example, with a limit of 2, the lists [a, b] and [x, y] say nothing about a key c on the first node.
    /// </remarks>
    /// <param name="responses">For each node its one response, or null if it has failed.</param>
    private static List<byte[]> FirstKeysOf(ReplicaResponse[]?[] responses)
    {
        // A response has the format of a list of row hashes, of which only the keys matter. All its keys start with the
        // table's id instead of a partition's, so they sort as the row keys do.
        return
        [
            .. responses
                .SelectMany(response => response is [var reply] ? RowHashes.Read(reply.Record, out _) : [])
                .Select(rowHash => rowHash.StorageKey)
                .Distinct(KeysByBytes.Instance)
                .Order(KeysByBytes.Instance)
                .Take(ReplicaPage.MaxRows)
                .Select(storageKey => storageKey[StorageKeys.PrefixLength..]),
        ];
    }
}
