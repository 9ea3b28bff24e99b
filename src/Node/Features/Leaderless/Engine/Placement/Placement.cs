using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The entry point for operations on placed tables, whose partitions are each stored on n of the members: their owners.
/// A table's layout lists the owners. Operations that change the Raft log must run on the leader.
/// </summary>
/// <remarks>
/// This file reports and locates partitions. Placement.Planning.cs places a new table and sets zones and weights,
/// Placement.Loss.cs accepts the loss of disks, and Placement.Backup.cs loads the rows of a backup. The last two commit
/// their layouts with <see cref="ChangeLayoutAsync"/>.
/// <para>
/// A table's id is <c>table.Created</c>, the revision that created it. A dropped table has no layout. An owner is a
/// disk: a member's name with the id of its replica, so a member that has lost its data is no longer that owner.
/// <c>diskMonitor</c> polls the members for those ids, their free space, and their weights (shares of the partitions).
/// </para>
/// </remarks>
internal sealed partial class Placement(
    LeaderlessServices services,
    DiskMonitor diskMonitor,
    PlacedTableAdmin admin,
    Quorums quorums
)
{
    // The delay before a retry, and the margin beyond a poll's own timeout.
    private static readonly TimeSpan _shortDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>The last result of <see cref="Count"/>, so that a scrape of an idle node walks no partitions.</summary>
    private volatile CachedCounts? _counts;

    /// <summary>
    /// How many members have a weight above 0, and so may own partitions. One that has not reported its weight counts
    /// with the default.
    /// </summary>
    public int MembersWithWeight
    {
        get
        {
            var reported = diskMonitor.WithReports(services.Layouts.Settings);
            return diskMonitor.Candidates(reported).Count(member => member.Weight > 0);
        }
    }

    /// <summary>The settings in the log: each member's disk, zone and weight, and whether moves are paused.</summary>
    public PlacementSettings Settings => services.Layouts.Settings;

    /// <summary>Reports a table's placement; null when it is dropped.</summary>
    public PlacementReport? Report(Table table) =>
        services.Layouts.Of(table.Created) is { } layout
            ? PlacementReport.Of(
                table,
                layout,
                SettingsWithDisksOf(layout.Partitions),
                services.Gossip.MemberNames,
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
        if (report is null || !IsAnythingPending(report))
        {
            return report;
        }

        // Poll the members. An obstacle is one that is silent or has a low disk. If one is known already, the last
        // responses are used, so that the report does not wait for a silent member again.
        var refreshing = diskMonitor.RefreshAsync();
        if (diskMonitor.Obstacles() is [])
        {
            await refreshing
                .WaitAsync(DiskMonitor.ResponseTimeout + _shortDelay, services.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var obstacles = diskMonitor.Obstacles();
        return report with
        {
            Warnings = [.. report.Warnings, .. obstacles.Select(obstacle => obstacle.Why)],
            WaitsFor = [.. obstacles.Select(obstacle => obstacle.Node)],
        };
    }

    /// <summary>
    /// Counts the partitions of all tables for the metrics: those that this node owns, that are moving, and that have
    /// an owner whose disk no member has any more.
    /// </summary>
    public (int Owned, int Moving, int Degraded) Count()
    {
        // A node without placed tables must not open its replica for this.
        if (services.Tables.Placed.Count == 0)
        {
            return default;
        }

        var inputs = services.ReadJobInputs();
        if (_counts is not { } cached || cached.Inputs != inputs)
        {
            _counts = cached = new CachedCounts(inputs, CountPartitions());
        }

        return cached.Counts;
    }

    private (int Owned, int Moving, int Degraded) CountPartitions()
    {
        var all = services
            .Tables.Placed.SelectMany(table => services.Layouts.Of(table.Created)?.Partitions ?? [])
            .ToList();
        var settings = SettingsWithDisksOf(all);

        // Each member with its present disk.
        var members = services.Gossip.MemberNames.Select(settings.CandidateOf).ToList();
        return (
            Owned: all.Count(layout => layout.Owners.Contains(services.Layouts.LocalDisk)),
            Moving: all.Count(layout => layout.IsMoving),
            Degraded: all.Count(HasLostOwner)
        );

        bool HasLostOwner(PartitionLayout layout) =>
            PartitionMover.SurvivingDisks(layout.Owners, members).Count < layout.Owners.Length;
    }

    /// <summary>
    /// Whether a table's layout still names a disk that this node has lost, so that moves have yet to refill its new
    /// disk.
    /// </summary>
    public bool NeedsRefill(Table table)
    {
        var localDisk = services.Layouts.LocalDisk;
        return services.Layouts.OwnersOf(table.Created).Any(IsFormerLocalDisk);

        // If the node had not reported a disk yet, nothing was lost.
        bool IsFormerLocalDisk(Disk disk) =>
            disk.Node == localDisk.Node && disk.Id != localDisk.Id && disk.Id != Disk.UnknownId;
    }

    /// <summary>The greatest number of owners that a partition has or is about to have; 0 after a drop.</summary>
    public int MaxReplicasOf(Table table) => services.Layouts.Of(table.Created)?.MaxReplicas ?? 0;

    /// <summary>
    /// Finds a row's partition, its owners, and its stand-ins: the members that may store its writes while owners are
    /// down. Returns null when its table is dropped.
    /// </summary>
    public (int Partition, PartitionLayout Layout, string[] StandIns)? Locate(Table table, ReadOnlySpan<byte> key)
    {
        // A partition's id combines its table's id and its number within that table.
        var partition = Partitions.Of(table, key);
        var number = StorageKeys.NumberOf(partition);
        if (services.Layouts.Of(table.Created)?.Partitions[number] is not { } layout)
        {
            return null;
        }

        // One stand-in for each owner. Only the owners' names matter for that, so no local disk is passed.
        var replicaSet = layout.ToReplicaSet(localDisk: default);
        var standIns = new StandIns(services).Of(partition, replicaSet).Take(layout.Owners.Length);
        return (number, layout, [.. standIns]);
    }

    /// <summary>
    /// Finds a responding owner to which this node can forward a write of a row that it does not own.
    /// </summary>
    /// <remarks>
    /// Forwarding keeps rows small. A row's version vector has an entry for each id that has ever written it. An owner
    /// always writes under the same id, but any other node needs a new one each time it has handed its copy over.
    /// </remarks>
    /// <returns>Null when this node is an owner, or none responds.</returns>
    public async ValueTask<string?> FindWriterAsync(Table table, byte[] key, CancellationToken cancellation)
    {
        var partition = Partitions.Of(table, key);

        // Continue only if this node is no owner, and there are owners: a dropped table has none.
        if (services.ReplicasOf(partition) is not { IncludesThisNode: false, Nodes.IsEmpty: false } owners)
        {
            return null;
        }

        // Both are bit masks over the nodes. Current leaves out those that own the partition only after its move.
        var respondingOwners = await ProbeAsync(partition, owners, cancellation) & owners.Current;
        return owners.Nodes.Where((_, index) => (respondingOwners & (1ul << index)) != 0).FirstOrDefault();
    }

    /// <summary>Probes a partition's owners until one responds, with a read that names no row.</summary>
    /// <returns>The bit mask of those that have responded.</returns>
    private async ValueTask<ulong> ProbeAsync(long partition, ReplicaSet owners, CancellationToken cancellation)
    {
        // A sloppy quorum does not wait for owners that seem down.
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
            await round.Task;
        }

        return round.Succeeded;
    }

    /// <summary>
    /// The settings, with the disks that only the layouts name so far. The leader records the disks of a new table's
    /// layout a little later, and until then they must not count as lost.
    /// </summary>
    private PlacementSettings SettingsWithDisksOf(IEnumerable<PartitionLayout> layouts) =>
        Settings.WithDisksOf(layouts);

    /// <summary>Whether partitions are moving or waiting to move, or a member's removal is in progress.</summary>
    private bool IsAnythingPending(PlacementReport report) =>
        !report.IsSettled || services.Gossip.MemberNames.Any(node => Settings.Of(node).IsLeaving);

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
        // The layouts as the Raft log has them: one row for each table.
        var rows = services.Layouts.Rows;
        while (rows.IsLeader && rows.ReadLayouts().Find(row => row.Table == table.Created) is { } row)
        {
            // Bring the cached layout up to date with its row in the log, so that the change starts from that.
            services.Layouts.Learn(table.Created, row.Value);

            // The write fails if the layout's row or the table's definition has changed, so use the newest definition.
            table = services.Tables.Placed.FirstOrDefault(newest => newest.Created == table.Created) ?? table;
            var current = services.Layouts.Of(table.Created)!;
            var version = current.NextVersion(services.Options.Epoch);
            var changed = change(current, version) with { Version = version };
            var isCommitted = await rows.WriteAsync(table, row, changed, stop);
            if (isCommitted)
            {
                return true;
            }

            await Task.Delay(_shortDelay, services.Time, stop);
        }

        return false;
    }

    private sealed record CachedCounts(JobInputs Inputs, (int Owned, int Moving, int Degraded) Counts);
}
