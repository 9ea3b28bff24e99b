using System.Numerics;
using System.Text;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Judges what each read quorum of a placed row would show, from the disks. A client seldom meets the one quorum that
/// lacks a write before a repair has hidden that.
/// </summary>
internal sealed class ReadQuorums(SimulatedCluster cluster, World world)
{
    /// <summary>Checks the rows of all partitions that are at rest.</summary>
    public void CheckAll() => cluster.Tables.ForEach(table => Check(table, table.Rows));

    public void Check(SimulatedTable table, params IEnumerable<RowHistory> rows)
    {
        if (
            table is not { Copies: > 0, Promise: not Promise.Sloppy }
            || cluster.LacksDisk
            || cluster.Log.ReadyLeader is not { } leader
            || leader.Node.Tables.FindLeaderless(table.Name) is not { } known
        )
        {
            return;
        }

        using var log = leader.Host.Store.Read();
        var layouts = PlacementRows.Find(log, known, log.Position.Revision)!.Partitions;
        foreach (var row in rows)
        {
            var place = Partitions.StorageKeyOf(known, Encoding.UTF8.GetBytes(row.Key));
            if (layouts[StorageKeys.NumberOf(StorageKeys.PartitionOf(place))] is { IsMoving: false } layout)
            {
                var size = table.Promise == Promise.WriteAll ? 1 : (layout.Owners.Length / 2) + 1;
                Check(table, row, size, [.. Records(layout, place)]);
            }
        }
    }

    private IEnumerable<(string Node, ReadOnlyMemory<byte> Record)> Records(PartitionLayout layout, byte[] place)
    {
        foreach (var disk in layout.Owners)
        {
            if (
                cluster[disk.Node].Process is { Time.HasEnded: false, IsStopping: false } process
                && process.Node.Local.Open() is var copy
                && copy.Origin == disk.Id
            )
            {
                yield return (disk.Node, copy.Find(place));
            }
        }
    }

    private void Check(
        SimulatedTable table,
        RowHistory row,
        int size,
        List<(string Node, ReadOnlyMemory<byte> Record)> held
    )
    {
        var sets = Enumerable.Range(0, 1 << held.Count);
        foreach (var set in sets.Where(set => BitOperations.PopCount((uint)set) == size))
        {
            var quorum = held.Where((_, at) => (set & (1 << at)) != 0).ToList();
            var merged = ReplicaRecord.Read(quorum.Select(one => one.Record).Aggregate(ReplicaRecord.Merge));
            string[] shown =
            [
                .. merged
                    .Versions.Where(version => !version.IsDelete)
                    .Select(version => Encoding.UTF8.GetString(RowView.Of(version).Value.Span)),
            ];
            if (row.Judge(shown, world.Now + TimeSpan.FromTicks(1), mustBeFresh: true) is { } wrong)
            {
                var nodes = string.Join(" and ", quorum.Select(one => one.Node));
                var lines = string.Join('\n', row.Lines.TakeLast(30));
                world.Fail($"a read of {row.Key} in {table} from {nodes} {wrong}\n{lines}");
            }
        }
    }
}
