using System.Runtime.CompilerServices;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>What the leaderless tables contribute to the facts from which <see cref="Redundancy"/> decides.</summary>
internal static class ReplicaFacts
{
    /// <summary>A layout never changes, so its partitions are walked only once, however often callers ask.</summary>
    private static readonly ConditionalWeakTable<TableLayout, PartitionGroup[]> _groups = [];

    public static IReadOnlyList<ShardedTableFacts> ShardedTables(LeaderlessNode node) =>
        [
            .. from table in node.Tables.Placed
            let layout = node.Services.Layouts.Of(table.Created)
            where layout is not null
            select new ShardedTableFacts(
                table.Name,
                table.Definition.Leaderless!.N!.Value,
                _groups.GetValue(layout, GroupsOf),
                layout.IsLoading
            ),
        ];

    /// <summary>A member's disk according to the log. At first, only a new table's layout may name it.</summary>
    public static ulong RecordedDiskOf(LeaderlessNode node, string member) =>
        node.Placement.Settings.Of(member).Disk is var recorded and not Disk.UnknownId
            ? recorded
            : node
                .Tables.Placed.SelectMany(table => node.Services.Layouts.OwnersOf(table.Created))
                .FirstOrDefault(disk => disk.Node == member && disk.Id != Disk.UnknownId)
                .Id;

    /// <summary>Counts the tables that all voters store, and of which this replica lacks rows or once did.</summary>
    public static int CountUnfilled(LeaderlessNode node, StoredTables stored) =>
        node.Tables.FullyReplicated.Count(table =>
            stored.Has(table.Created) && stored.CompletenessOf(table.Created) != Completeness.Complete
        );

    /// <summary>
    /// Whether this node may have the only copy of a write, which it has yet to send. Other writes are on a majority.
    /// </summary>
    public static bool HasUndeliveredRows(LeaderlessNode node)
    {
        var weak = node.Tables.Leaderless.Where(table => new RowOptions().FewestCopiesIn(table) == 1).ToList();
        var receivers = weak.SelectMany(table =>
            Partitions.IsPlaced(table)
                ? node.Services.Layouts.OwnersOf(table.Created).Select(disk => disk.Node)
                : node.Services.Gossip.Membership.Others
        );
        var hints = node.PendingHints;
        return receivers.Any(receiver => hints.GetValueOrDefault(receiver) > 0)
            || (
                node.HintedRows.RemainingPartitions > 0
                && weak.Exists(table => new RowOptions().WithDefaultsOf(table).Sloppy == true)
            );
    }

    private static PartitionGroup[] GroupsOf(TableLayout layout) =>
        [
            .. layout
                .Partitions.GroupBy(partition => (KeyOf(partition.Owners), KeyOf(partition.Next)))
                .Select(same => new PartitionGroup(same.Count(), Plain(same.First().Owners), Plain(same.First().Next))),
        ];

    private static string KeyOf(IEnumerable<Disk> disks) => string.Join(' ', Plain(disks).Order());

    private static (string, ulong)[] Plain(IEnumerable<Disk> disks) => [.. disks.Select(disk => (disk.Node, disk.Id))];
}
