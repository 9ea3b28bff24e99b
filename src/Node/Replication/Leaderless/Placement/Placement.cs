using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The entry point for operations on placed tables, whose partitions are each stored on n of the members: their owners.
/// A table's layout lists the owners. Operations that change the Raft log must run on the leader.
/// </summary>
/// <remarks>
/// This file reports and locates partitions. Placement.Planning.cs places a new table and sets zones and weights,
/// Placement.Loss.cs accepts the loss of disks, and Placement.Backup.cs loads the rows of a backup.
/// A table's id is <c>table.Created</c>, the revision that created it. A dropped table has no layout.
/// </remarks>
internal sealed partial class Placement(
    LeaderlessServices services,
    DiskMonitor disks,
    PlacedTableAdmin admin,
    Quorums quorums
)
{
    // The delay before a retry, and the margin beyond a poll's own timeout.
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How many members have a weight above 0, and so may own partitions. One that has not reported its weight counts
    /// with the default.
    /// </summary>
    public int MembersWithWeight =>
        disks.Candidates(disks.Update(services.Layouts.Settings)).Count(member => member.Weight > 0);

    /// <summary>The settings in the log.</summary>
    public PlacementSettings Settings => services.Layouts.Settings;

    /// <summary>Reports a table's placement; null when it is dropped.</summary>
    public PlacementReport? Report(Table table) =>
        services.Layouts.Of(table.Created) is { } layout
            ? PlacementReport.Of(
                table,
                layout,
                Settings.WithDisksOf(layout.Partitions),
                services.Gossip.Members,
                services.Options.Epoch
            )
            : null;

    /// <summary>
    /// Reports a table's placement, with the members that block its moves or a removal. It polls them if anything is
    /// pending.
    /// </summary>
    public async Task<PlacementReport?> ReportAsync(Table table, CancellationToken stop)
    {
        var report = Report(table);
        if (report is null || (report.IsSettled && !services.Gossip.Members.Any(node => Settings.Of(node).IsLeaving)))
        {
            return report;
        }

        // Poll the members. An obstacle is one that is silent or has a low disk. If one is known already, the last
        // responses are used, so that the report does not wait for a silent member again.
        var refreshing = disks.RefreshAsync();
        if (disks.Obstacles() is [])
        {
            await refreshing
                .WaitAsync(DiskMonitor.ResponseTimeout + _pause, services.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var obstacles = disks.Obstacles();
        return report with
        {
            Warnings = [.. report.Warnings, .. obstacles.Select(obstacle => obstacle.Why)],
            WaitsFor = [.. obstacles.Select(obstacle => obstacle.Node)],
        };
    }

    /// <summary>
    /// Counts the partitions of all tables: those that this node owns, that are moving, and that have an owner whose
    /// disk no member has.
    /// </summary>
    public (int Owned, int Moving, int Degraded) Count()
    {
        var all = services
            .Tables.Placed.SelectMany(table => services.Layouts.Of(table.Created)?.Partitions ?? [])
            .ToList();

        // A new table's layout may name disks that the settings lack so far. They must not count as lost.
        var settings = Settings.WithDisksOf(all);
        var members = all.Count == 0 ? [] : services.Gossip.Members.Select(settings.CandidateOf).ToList();
        return (
            all.Count(layout => layout.Owners.Contains(services.Layouts.LocalDisk)),
            all.Count(layout => layout.IsMoving),
            all.Count(layout => PartitionMover.ExistingDisks(layout.Owners, members).Count < layout.Owners.Length)
        );
    }

    /// <summary>
    /// Whether a table's layout still names a disk that this node has lost, so that moves have yet to refill its new
    /// disk.
    /// </summary>
    public bool NeedsRefill(Table table)
    {
        var layout = services.Layouts.Of(table.Created);
        var localDisk = services.Layouts.LocalDisk;
        return layout?.Partitions.Any(one => one.Owners.Any(IsFormerLocalDisk)) == true;

        // The id 0 means that the node had not reported a disk yet, so nothing was lost.
        bool IsFormerLocalDisk(Disk disk) => disk.Node == localDisk.Node && disk.Id != localDisk.Id && disk.Id != 0;
    }

    /// <summary>The greatest number of owners that a partition of a table has or is about to have.</summary>
    public int MaxReplicasOf(Table table) => services.Layouts.Of(table.Created)?.MaxReplicas ?? 0;

    /// <summary>
    /// Finds a row's partition, its owners, and the stand-ins that accept sloppy writes when those are down; null when
    /// its table is dropped.
    /// </summary>
    public (int Partition, PartitionLayout Layout, string[] StandIns)? Locate(Table table, ReadOnlySpan<byte> key)
    {
        var partition = Partitions.Of(table, key);
        if (services.Layouts.Of(table.Created)?.Partitions[StorageKeys.NumberOf(partition)] is not { } layout)
        {
            return null;
        }

        // One stand-in for each owner. Only the owners' names matter for that, so no local disk is passed.
        var replicaSet = layout.ToReplicaSet(localDisk: default);
        var standIns = new StandIns(services).Of(partition, replicaSet).Take(layout.Owners.Length);
        return (StorageKeys.NumberOf(partition), layout, [.. standIns]);
    }

    /// <summary>
    /// Finds a responding owner to which a write of a row can be forwarded. A new version names its writer by an id
    /// (origin), and only a node that keeps the row can keep using the same id for it.
    /// </summary>
    /// <returns>Null when this node is an owner, or none responds.</returns>
    public async ValueTask<string?> FindWriterAsync(Table table, byte[] key, CancellationToken cancellation)
    {
        var partition = Partitions.Of(table, key);
        // LocalIndex is negative if this node is no owner.
        if (services.ReplicasOf(partition) is not { LocalIndex: < 0, Nodes.IsEmpty: false } owners)
        {
            return null;
        }

        // Send an empty read, and take the first owner that responds.
        var quorum = new Quorum(owners, Needed: 1, NeededNext: 0, IsSloppy: true);
        var round = new ReadRound(
            quorum,
            services.Peers,
            ReplicaRequest.ForTable(ReplicaRequestKind.Read, partition),
            localRecord: default
        );
        round.Start(localCounts: false);
        using (round.CompleteOnCancellation(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        // Both are bit masks over the nodes. Current leaves out those that own the partition only after its move.
        return owners.Nodes.Where((_, at) => (round.Succeeded & owners.Current & (1ul << at)) != 0).FirstOrDefault();
    }

    /// <summary>
    /// Commits a change of a table's layout, and retries after concurrent changes. <paramref name="change"/> gets the
    /// current layout and the next version. Returns false if this node is no longer the leader, or the table is
    /// dropped.
    /// </summary>
    private async Task<bool> ChangeLayoutAsync(
        Table table,
        Func<TableLayout, long, TableLayout> change,
        CancellationToken stop
    )
    {
        var rows = services.Layouts.Rows;
        while (rows.IsLeader && rows.ReadLayouts().Find(row => row.Table == table.Created) is { } row)
        {
            // Bring the cached layout up to date with its row in the log, so that the change starts from that.
            services.Layouts.Learn(table.Created, row.Value);

            // The write is conditional on the table's definition, so take the newest.
            table = services.Tables.Placed.FirstOrDefault(one => one.Created == table.Created) ?? table;
            var known = services.Layouts.Of(table.Created)!;
            var version = known.NextVersion(services.Options.Epoch);
            if (
                await rows.WriteAsync(table, row, change(known, version) with { Version = version }, stop)
                    .ConfigureAwait(false)
            )
            {
                return true;
            }

            await Task.Delay(_pause, services.Time, stop).ConfigureAwait(false);
        }

        return false;
    }
}
