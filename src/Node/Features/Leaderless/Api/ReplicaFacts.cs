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

    /// <summary>Whether this node is a learner whose new disk the other members may not know of yet.</summary>
    public static bool IsUnannouncedLearner(LeaderlessNode node) =>
        node.Services.Gossip.Membership.LocalIndex < 0 && node.Services.Witnesses.IsUnannounced;

    /// <summary>Counts the tables that all voters store, and of which this replica lacks rows or once did.</summary>
    public static int CountUnfilled(LeaderlessNode node, StoredTables stored) =>
        node.Tables.FullyReplicated.Count(table =>
            stored.Has(table.Created) && stored.CompletenessOf(table.Created) != Completeness.Complete
        );

    /// <summary>
    /// Whether this node may have a write that a majority of its replicas still lacks. Any request may ask for
    /// <c>w=1</c> or a sloppy quorum, so the tables' definitions don't matter.
    /// </summary>
    public static bool HasUndeliveredRows(LeaderlessNode node)
    {
        var (hints, members) = (node.PendingHints, node.Services.Gossip.Membership);
        var hasVoterRows =
            node.Tables.FullyReplicated.Count > 0
            && (
                members.LocalIndex >= 0
                    ? LacksMajority(members.Nodes, MayLackRows)
                    : node.LearnerDelivery.IsPending(members) || LacksMajority(members.Nodes, HasHints)
            );
        return hasVoterRows
            || ShardedTables(node)
                .SelectMany(table => table.Groups)
                .Any(group => LacksMajority([.. group.Owners.Select(owner => owner.Node)], MayLackRows))
            || (node.Tables.Placed.Count > 0 && node.HintedRows.MayHaveRows);

        bool HasHints(string replica) => hints.GetValueOrDefault(replica) > 0;

        // Hints are only in memory, so after a start or an overflow a comparison must find their rows.
        bool MayLackRows(string replica) =>
            replica != node.Services.Options.Node && (HasHints(replica) || node.OwesComparisonTo(replica));

        static bool LacksMajority(IReadOnlyList<string> replicas, Func<string, bool> mayLack) =>
            replicas.Count > 0 && 2 * replicas.Count(mayLack) >= replicas.Count;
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
