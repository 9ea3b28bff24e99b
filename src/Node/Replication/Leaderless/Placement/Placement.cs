using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The entry point for operations on placed tables, whose partitions are each stored on n of the members. It reports
/// and locates partitions, places a new table, sets zones and weights, accepts the loss of disks, and loads backups.
/// Operations that change the Raft log must run on the leader.
/// </summary>
internal sealed class Placement(LeaderlessServices services, DiskMonitor disks, PlacedTableAdmin admin, Quorums quorums)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a new table waits for the responses of all members.</summary>
    private static readonly TimeSpan _timeoutForAll = TimeSpan.FromSeconds(2);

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

        // The leader's last responses are recent enough. Don't wait again for a member that is known to be silent.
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
        return layout?.Partitions.Any(one =>
                one.Owners.Any(disk => disk.Node == localDisk.Node && disk.Id != localDisk.Id && disk.Id != 0)
            ) == true;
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

        var standIns = new StandIns(services).Of(partition, layout.ToReplicaSet(default)).Take(layout.Owners.Length);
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
            default
        );
        round.Start(localCounts: false);
        using (round.CompleteOnCancellation(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        return owners.Nodes.Where((_, at) => (round.Succeeded & owners.Current & (1ul << at)) != 0).FirstOrDefault();
    }

    /// <summary>
    /// Polls the members for their disks, before <see cref="FirstLayout"/>. It waits only briefly for a silent one.
    /// </summary>
    public async Task PollMembersAsync(TimeSpan timeout, CancellationToken stop) =>
        await disks
            .RefreshAsync(isUrgent: true)
            .WaitAsync(timeout < _timeoutForAll ? timeout : _timeoutForAll, services.Time, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Places a new table on the members that respond. If those are too few, it uses silent ones too.
    /// </summary>
    /// <returns>Null when some partition would have no majority of known disks.</returns>
    public TableLayout? FirstLayout(int n, int partitions, string table)
    {
        var members = disks.Candidates(disks.Update(Settings));
        // Every partition starts without owners.
        var plan = new Planner(members, n, table).Plan(Enumerable.Repeat(ImmutableArray<Disk>.Empty, partitions));
        if (Array.Exists(plan, owners => owners.Length < n))
        {
            plan = new Planner(members.Select(member => member with { AcceptsPartitions = true }), n, table).Plan(plan);
        }

        // A member that has never responded has the disk id 0.
        return Array.TrueForAll(plan, owners => owners.Count(disk => disk.Id != 0) > n / 2)
            ? TableLayout.First(services.Options.Epoch, plan)
            : null;
    }

    /// <summary>Why a member can't be given this weight; null if it can.</summary>
    public string? RejectWeight(string node, int weight)
    {
        if (weight > 0 || services.Tables.Placed.Count == 0 || Settings.CandidateOf(node).Weight == 0)
        {
            return null;
        }

        var others = services.Gossip.Members.Count(other => other != node && Settings.CandidateOf(other).Weight > 0);
        return services.Tables.Placed.FirstOrDefault(table => table.Definition.Leaderless!.N > others) is { } table
            ? $"{table.Name} has n = {table.Definition.Leaderless!.N}, and only {others} other members have a "
                + "weight: add a member or lower n first"
            : null;
    }

    /// <summary>
    /// Gives a member a zone or a weight. Setting a weight also cancels the member's pending removal.
    /// </summary>
    /// <inheritdoc cref="PlacementRows.ChangeSettingsAsync"/>
    public Task<Proposal?> SetAsync(string node, string? zone, int? weight, CancellationToken stop) =>
        services.Layouts.Rows.ChangeSettingsAsync(
            settings =>
                settings.With(
                    node,
                    settings.Of(node) with
                    {
                        Zone = zone ?? settings.Of(node).Zone,
                        Weight = weight ?? settings.Of(node).Weight,
                        IsLeaving = weight is null && settings.Of(node).IsLeaving,
                    }
                ),
            stop
        );

    /// <summary>
    /// Pauses or resumes the start of new moves. Resuming also ends the wait after a recovery, and retries full disks.
    /// </summary>
    /// <inheritdoc cref="PlacementRows.ChangeSettingsAsync"/>
    public Task<Proposal?> PauseAsync(bool isPaused, CancellationToken stop)
    {
        if (!isPaused)
        {
            disks.MoveLimits.Reset();
        }

        return services.Layouts.Rows.ChangeSettingsAsync(
            settings =>
                settings with
                {
                    IsPaused = isPaused,
                    ResumedIn = isPaused ? settings.ResumedIn : services.Options.Epoch,
                },
            stop
        );
    }

    /// <summary>
    /// For each partition that has lost its majority, makes the responding owners its only ones. A partition without
    /// any starts empty on another member. The other owners are abandoned, and set their rows aside if they return.
    /// </summary>
    /// <returns>Whether that is committed.</returns>
    public async Task<bool> AcceptLossAsync(Table table, CancellationToken stop)
    {
        services.Gossip.ExpectReturningRows();
        // Find the disks that still respond: the owners, and the other members, which may take over lost partitions.
        var layoutDisks =
            services.Layouts.Of(table.Created)?.Partitions.SelectMany(layout => layout.All).Distinct() ?? [];
        var responding = await admin.FindRespondingAsync(table, layoutDisks, stop).ConfigureAwait(false);
        await disks.RefreshAsync(isUrgent: true).WaitAsync(stop).ConfigureAwait(false);
        var living = disks.Candidates(disks.Update(Settings)).Where(member => disks.IsResponding(member.Disk)).ToList();
        responding.UnionWith(living.Select(member => member.Disk));
        List<AcceptedLoss> losses = [];
        // Commit the new layout, and then spread the list of abandoned disks through the gossip state.
        if (living.Count == 0 || !await ChangeLayoutAsync(table, AbandonLostDisks, stop).ConfigureAwait(false))
        {
            return false;
        }

        if (losses.Count > 0)
        {
            services.Gossip.ExpectReturningRows(losses);
            await services.Gossip.PersistAsync().ConfigureAwait(false);
            LossWarnings.Accepted(services.Logger, table.Name);
        }

        return true;

        // Builds the new layout, and as a side effect fills the list of losses.
        TableLayout AbandonLostDisks(TableLayout known, long version)
        {
            var nodes = known
                .Partitions.Where(IsLost)
                .SelectMany(layout => layout.All)
                .Except(responding)
                .Select(disk => disk.Node)
                .Distinct();
            losses =
            [
                .. nodes.Select(node =>
                    AcceptedLoss.Of(
                        services.Options.Environment,
                        table.Created,
                        node,
                        responding.FirstOrDefault(disk => disk.Node == node).Id,
                        version
                    )
                ),
            ];
            var partitions = known.Partitions.Select(
                (layout, at) => IsLost(layout) ? LayoutOfSurvivors(layout, at, version) : layout
            );
            return known with { Partitions = [.. partitions] };
        }

        bool IsLost(PartitionLayout layout) => layout.Owners.Count(responding.Contains) <= layout.Owners.Length / 2;

        PartitionLayout LayoutOfSurvivors(PartitionLayout layout, int number, long version)
        {
            ImmutableArray<Disk> survivors = [.. layout.Owners.Where(responding.Contains)];
            // Prefer a member that accepts partitions. The rank spreads the partitions over the members.
            var replacement = living.MaxBy(member =>
                (member.AcceptsPartitions && member.Weight > 0, Planner.Rank(number, member.Disk.Node))
            );
            return new PartitionLayout(version, survivors.IsEmpty ? [replacement.Disk] : survivors, []);
        }
    }

    /// <summary>
    /// Checks that rows are from the backup that the restored tables wait for. Returns the reason if they are not, and
    /// otherwise null.
    /// </summary>
    /// <param name="rows">
    /// Some of the backup's rows. Its first row has the table 0, and holds the backup's time.
    /// </param>
    public string? RejectBackup(IReadOnlyList<StoredReplicaRow> rows)
    {
        var awaited = services
            .Tables.Placed.Select(table => services.Layouts.Of(table.Created)?.AwaitedBackup ?? 0)
            .FirstOrDefault(ticks => ticks != 0);
        var isOtherBackup =
            awaited != 0
            && rows.Any(row =>
                StorageKeys.TableOf(row.StorageKey) == 0 && !row.Record.SequenceEqual(BitConverter.GetBytes(awaited))
            );
        return isOtherBackup
            ? "this is not the last file that the restore was given: that one was made at "
                + $"{new DateTime(awaited, DateTimeKind.Utc):s}Z"
            : null;
    }

    /// <summary>
    /// Merges rows of a backup into the tables that wait for them, and skips those of other tables. A row without a key
    /// ends the wait of its table.
    /// </summary>
    /// <returns>How many rows were stored by a majority of their owners; null if any was not.</returns>
    public async Task<int?> LoadAsync(IReadOnlyList<StoredReplicaRow> rows, CancellationToken stop)
    {
        var tables = services
            .Tables.Placed.Where(table => services.Layouts.Of(table.Created) is { IsLoading: true })
            .ToDictionary(table => table.Created);
        var byIsEndMarker = rows.Where(row => tables.ContainsKey(StorageKeys.TableOf(row.StorageKey)))
            .ToLookup(row => row.StorageKey.Length == StorageKeys.PrefixLength);
        var results = await Task.WhenAll(
                byIsEndMarker[false]
                    .Select(async row =>
                    {
                        var table = tables[StorageKeys.TableOf(row.StorageKey)];
                        var storageKey = Partitions.StorageKeyOf(
                            table,
                            row.StorageKey.AsSpan(StorageKeys.PrefixLength)
                        );
                        var write = ReplicaRequest.Write(storageKey, row.Record, services.Gossip.State.Generation);
                        var replica = await services.Local.OpenAsync(table.Created).ConfigureAwait(false);
                        return await quorums
                            .WriteAsync(replica, write, default, read: null, stop)
                            .ConfigureAwait(false);
                    })
            )
            .ConfigureAwait(false);
        var isDone = Array.TrueForAll(results, one => one.IsReached);
        foreach (var table in byIsEndMarker[true].Select(row => tables[StorageKeys.TableOf(row.StorageKey)]))
        {
            if (isDone)
            {
                isDone = await ChangeLayoutAsync(table, (known, _) => known with { AwaitedBackup = 0 }, stop)
                    .ConfigureAwait(false);
            }
        }

        return isDone ? results.Length : null;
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
            services.Layouts.Learn(table.Created, row.Value);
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
