using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Judges what reads of a placed row would show, from the disks. A client seldom meets the one quorum that lacks a
/// write before a repair or the next write has hidden that.
/// </summary>
internal sealed class ReadQuorums(SimulatedCluster cluster, World world)
{
    /// <summary>Checks all rows every few seconds, for ever.</summary>
    public async Task WatchAsync()
    {
        while (true)
        {
            await world.DelayAsync(1000, 3000);
            CheckAll();
        }
    }

    public void CheckAll() => cluster.Tables.ForEach(table => Check(table, table.Rows));

    public void Check(SimulatedTable table, params IEnumerable<RowHistory> rows)
    {
        if (table.Copies == 0 || cluster.LacksDisk)
        {
            return;
        }

        var members = cluster.Members;
        var running = members.FindAll(node =>
            node.RunningReplica is not null && node.Process!.Node.Tables.FindLeaderless(table.Name) is not null
        );
        if (running.Count == 0)
        {
            return;
        }

        var known = running[0].Process!.Node.Tables.FindLeaderless(table.Name)!;
        foreach (var partition in rows.GroupBy(row => Partitions.Of(known, row.KeyBytes)))
        {
            var key = partition.First().KeyBytes;
            var replicas = running.ConvertAll(node => new NodeView(
                new Disk(node.Name, node.RunningReplica!.Origin),
                node.RunningReplica,
                node.Process!.Node.Placement.Locate(known, key)!.Value.Layout
            ));
            var quorums = table.Promise == Promise.Sloppy ? [] : QuorumsOf(replicas, table.Options).ToList();

            // Every stray reaches the owners in the end, so all disks together are what the audit will read.
            var owners = replicas.MaxBy(replica => replica.Layout.Version)!.Layout.Owners;
            if (running.Count == members.Count && !owners.Except(replicas.Select(replica => replica.Disk)).Any())
            {
                quorums.Add(replicas);
            }

            foreach (var row in partition)
            {
                Judge(table, row, Partitions.StorageKeyOf(known, row.KeyBytes), quorums);
            }
        }
    }

    /// <summary>
    /// The smallest sets of replicas whose responses some node would accept for a read, by the layout that it knows. A
    /// replica that knows a newer layout is in none of them, because its response makes the read start again.
    /// </summary>
    private static IEnumerable<List<NodeView>> QuorumsOf(List<NodeView> replicas, RowOptions options)
    {
        foreach (var layout in replicas.Select(replica => replica.Layout).DistinctBy(layout => layout.Version))
        {
            var quorum = options.QuorumOf(layout.ToReplicaSet(localDisk: default), isWrite: false);
            var responders = layout
                .AllDisks.Select(disk => replicas.Find(one => one.Disk == disk && one.Layout.Version <= layout.Version))
                .ToList();
            for (var set = 1ul; set < 1ul << responders.Count; set++)
            {
                var indexes = Enumerable.Range(0, responders.Count).Where(at => (set & (1ul << at)) != 0);
                if (
                    quorum.IsReachedBy(set)
                    && indexes.All(at => responders[at] is not null && !quorum.IsReachedBy(set & ~(1ul << at)))
                )
                {
                    yield return [.. indexes.Select(at => responders[at]!)];
                }
            }
        }
    }

    private void Judge(SimulatedTable table, RowHistory row, byte[] storageKey, List<List<NodeView>> quorums)
    {
        var records = quorums
            .SelectMany(quorum => quorum)
            .Distinct()
            .ToDictionary(replica => replica, replica => replica.Store.Find(storageKey));
        var judged = ReadOnlyMemory<byte>.Empty;
        foreach (var (at, quorum) in quorums.Index())
        {
            // Most quorums have the same record.
            var merged = quorum.Select(replica => records[replica]).Aggregate(ReplicaRecord.Merge);
            if (at > 0 && merged.Span.SequenceEqual(judged.Span))
            {
                continue;
            }

            judged = merged;
            if (row.Judge(ValuesOf(merged), world.Now + TimeSpan.FromTicks(1), mustBeFresh: true) is { } wrong)
            {
                var nodes = string.Join(", ", quorum.Select(replica => replica.Disk.Node));
                var lines = string.Join('\n', row.Lines.TakeLast(30));
                world.Fail($"a read of {row.Key} in {table} from the disks of {nodes} {wrong}\n{lines}");
            }
        }
    }

    private static string[] ValuesOf(ReadOnlyMemory<byte> record) =>
        [
            .. ReplicaRecord
                .Read(record)
                .Versions.Where(version => !version.IsDelete)
                .Select(version => Encoding.UTF8.GetString(RowView.Of(version).Value.Span)),
        ];

    /// <summary>A running node's disk, and the layout of one partition as that node knows it.</summary>
    private sealed record NodeView(Disk Disk, LocalReplica Store, PartitionLayout Layout);
}
