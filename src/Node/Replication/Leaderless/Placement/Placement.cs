using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The entry point for operations on placed tables, whose partitions are each stored on n of the members. It reports
/// and locates partitions, places a new table, sets zones and weights, accepts the loss of disks, and loads backups.
/// Operations that change the Raft log must run on the leader.
/// </summary>
internal sealed class Placement(CopyParts parts, DiskSurvey disks, PlacedSurvey survey, Quorums quorums)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a new table waits for the responses of all members.</summary>
    private static readonly TimeSpan _forAll = TimeSpan.FromSeconds(2);

    /// <summary>How many members have a weight, as far as they have responded.</summary>
    public int Able => disks.Candidates(disks.Update(parts.Layouts.Settings)).Count(member => member.Weight > 0);

    /// <summary>The settings in the log.</summary>
    public PlacementSettings Settings => parts.Layouts.Settings;

    /// <summary>Reports a table's placement; null when it is dropped.</summary>
    public PlacementReport? Report(Table table) => parts.Layouts.Of(table.Created) is { } layout
        ? PlacementReport.Of(
            table, layout, Settings.WithDisksOf(layout.Partitions), parts.Gossip.Members, parts.Options.Epoch)
        : null;

    /// <summary>
    /// Reports a table's placement, with the members that block its moves or a removal. It polls them if anything is
    /// pending.
    /// </summary>
    public async Task<PlacementReport?> ReportAsync(Table table, CancellationToken stop)
    {
        var report = Report(table);
        if (report is null || (report.IsSettled && !parts.Gossip.Members.Any(node => Settings.Of(node).IsLeaving)))
        {
            return report;
        }

        // The leader's last responses are recent enough. Don't wait again for a member that is known to be silent.
        var refreshing = disks.RefreshAsync();
        if (disks.Obstacles() is [])
        {
            await refreshing.WaitAsync(DiskSurvey.ResponseTimeout + _pause, parts.Time, stop)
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
    /// Counts the partitions of all tables: those that this node owns, that are moving, and that lack an owner.
    /// </summary>
    public (int Held, int Moving, int Degraded) Count()
    {
        var all = parts.Tables.Placed.SelectMany(table => parts.Layouts.Of(table.Created)?.Partitions ?? []).ToList();
        var settings = Settings.WithDisksOf(all);
        var members = all.Count == 0 ? [] : parts.Gossip.Members.Select(settings.CandidateOf).ToList();
        return (
            all.Count(layout => layout.Holders.Contains(parts.Layouts.Own)),
            all.Count(layout => layout.IsMoving),
            all.Count(layout => Mover.Present(layout.Holders, members).Count < layout.Holders.Length));
    }

    /// <summary>Whether a table's layout still names a disk that this node has lost.</summary>
    public bool IsRefilled(Table table)
    {
        var layout = parts.Layouts.Of(table.Created);
var own = parts.Layouts.Own;
        return layout?.Partitions.Any(
            one => one.Holders.Any(disk => disk.Node == own.Node && disk.Id != own.Id && disk.Id != 0)) == true;
    }

    /// <summary>The greatest number of owners that a partition of a table has or is about to have.</summary>
    public int MostCopiesOf(Table table) => parts.Layouts.Of(table.Created)?.MostCopies ?? 0;

    /// <summary>Finds a row's partition, owners and stand-ins; null when its table is dropped.</summary>
    public (int Partition, Layout Layout, string[] StandIns)? Locate(Table table, ReadOnlySpan<byte> key)
    {
        var partition = Partitions.Of(table, key);
        if (parts.Layouts.Of(table.Created)?.Partitions[CopyKey.NumberOf(partition)] is not { } layout)
        {
            return null;
        }

        var standIns = new StandIns(parts).Of(partition, layout.SeenBy(default)).Take(layout.Holders.Length);
        return (CopyKey.NumberOf(partition), layout, [.. standIns]);
    }

    /// <summary>
    /// Finds a responding owner to stamp a write of a row. Only a node that keeps the row can keep using one origin for
    /// it.
    /// </summary>
    /// <returns>Null when this node is an owner, or none responds.</returns>
    public async ValueTask<string?> FindWriterAsync(Table table, byte[] key, CancellationToken cancellation)
    {
        var partition = Partitions.Of(table, key);
        if (parts.HoldersOf(partition) is not { Own: < 0, Nodes.IsEmpty: false } holders)
        {
            return null;
        }

        var quorum = new Quorum(holders, Needed: 1, NeededNext: 0, IsSloppy: true);
        var round = new ReadRound(quorum, parts.Peers, CopyRequest.About(CopyQuestion.Read, partition), default);
        round.Start(ownCounts: false);
        using (round.EndWith(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        return holders.Nodes.Where((_, at) => (round.Done & holders.Current & (1ul << at)) != 0).FirstOrDefault();
    }

    /// <summary>
    /// Polls the members for their disks, before <see cref="FirstLayout"/>. It waits only briefly for a silent one.
    /// </summary>
    public async Task MeetMembersAsync(TimeSpan longest, CancellationToken stop) =>
        await disks.RefreshAsync(isUrgent: true).WaitAsync(longest < _forAll ? longest : _forAll, parts.Time, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Places a new table on the members that respond. If those are too few, it uses silent ones too.
    /// </summary>
    /// <returns>Null when some partition would have no majority of known disks.</returns>
    public TableLayout? FirstLayout(int n, int partitions, string table)
    {
        var members = disks.Candidates(disks.Update(Settings));
        var plan = new Planner(members, n, table).Plan(Enumerable.Repeat(ImmutableArray<Disk>.Empty, partitions));
        if (Array.Exists(plan, holders => holders.Length < n))
        {
            plan = new Planner(members.Select(member => member with { Takes = true }), n, table).Plan(plan);
        }

        return Array.TrueForAll(plan, holders => holders.Count(disk => disk.Id != 0) > n / 2)
            ? TableLayout.First(parts.Options.Epoch, plan)
            : null;
    }

    /// <summary>Why a member can't be given this weight; null if it can.</summary>
    public string? RefuseWeight(string node, int weight)
    {
        if (weight > 0 || parts.Tables.Placed.Count == 0 || Settings.CandidateOf(node).Weight == 0)
        {
            return null;
        }

        var others = parts.Gossip.Members.Count(other => other != node && Settings.CandidateOf(other).Weight > 0);
        return parts.Tables.Placed.FirstOrDefault(table => table.Definition.Leaderless!.N > others) is { } table
                ? $"{table.Name} has n = {table.Definition.Leaderless!.N}, and only {others} other members have a "
                    + "weight: add a member or lower n first"
                : null;
    }

    /// <summary>Gives a member a zone or a weight.</summary>
    /// <inheritdoc cref="PlacementRows.ChangeAsync"/>
    public Task<Proposal?> SetAsync(string node, string? zone, int? weight, CancellationToken stop) =>
        parts.Layouts.Rows.ChangeAsync(
            settings => settings.With(node, settings.Of(node) with
            {
                Zone = zone ?? settings.Of(node).Zone,
                Weight = weight ?? settings.Of(node).Weight,
                IsLeaving = weight is null && settings.Of(node).IsLeaving,
            }),
            stop);

    /// <summary>
    /// Pauses or resumes the start of new moves. Resuming also ends the wait after a recovery, and retries full disks.
    /// </summary>
    /// <inheritdoc cref="PlacementRows.ChangeAsync"/>
    public Task<Proposal?> PauseAsync(bool isPaused, CancellationToken stop)
    {
        if (!isPaused)
        {
            disks.Allowances.Reset();
        }

        return parts.Layouts.Rows.ChangeAsync(
            settings =>
                settings with { IsPaused = isPaused, ResumedIn = isPaused ? settings.ResumedIn : parts.Options.Epoch },
            stop);
    }

    /// <summary>
    /// For each partition that has lost its majority, makes the responding owners its only ones. A partition without
    /// any starts empty on another member. The other owners are abandoned, and set their rows aside if they return.
    /// </summary>
    /// <returns>Whether that is committed.</returns>
    public async Task<bool> AcceptLossAsync(Table table, CancellationToken stop)
    {
        parts.Gossip.ExpectReturningRows();
        var named = parts.Layouts.Of(table.Created)?.Partitions.SelectMany(layout => layout.All).Distinct() ?? [];
        var answering = await survey.AnsweringAsync(table, named, stop).ConfigureAwait(false);
        await disks.RefreshAsync(isUrgent: true).WaitAsync(stop).ConfigureAwait(false);
        var living = disks.Candidates(disks.Update(Settings)).Where(member => disks.Answers(member.Disk)).ToList();
        answering.UnionWith(living.Select(member => member.Disk));
        List<AcceptedLoss> losses = [];
        if (living.Count == 0 || !await ChangeAsync(table, GiveUp, stop).ConfigureAwait(false))
        {
            return false;
        }

        if (losses.Count > 0)
        {
            parts.Gossip.ExpectReturningRows(losses);
            await parts.Gossip.KeepAsync().ConfigureAwait(false);
            LossWarnings.Accepted(parts.Logger, table.Name);
        }

        return true;

        TableLayout GiveUp(TableLayout known, long step)
        {
            var nodes = known.Partitions.Where(IsLost).SelectMany(layout => layout.All).Except(answering)
                .Select(disk => disk.Node).Distinct();
            losses = [.. nodes.Select(node => AcceptedLoss.Of(
                parts.Options.Machine, table.Created, node,
                answering.FirstOrDefault(disk => disk.Node == node).Id, step))];
            var partitions = known.Partitions.Select((layout, at) => IsLost(layout) ? Rest(layout, at, step) : layout);
            return known with { Partitions = [.. partitions] };
        }

        bool IsLost(Layout layout) => layout.Holders.Count(answering.Contains) <= layout.Holders.Length / 2;

        Layout Rest(Layout layout, int number, long step)
        {
            ImmutableArray<Disk> left = [.. layout.Holders.Where(answering.Contains)];
            var heir = living.MaxBy(
                member => (member.Takes && member.Weight > 0, Planner.Rank(number, member.Disk.Node)));
            return new Layout(step, left.IsEmpty ? [heir.Disk] : left, []);
        }
    }

    /// <summary>Why these rows are not from the backup that the tables wait for; null if they may be loaded.</summary>
    /// <param name="rows">
    /// Some of the backup's rows. Its first row has the table 0, and holds the backup's time.
    /// </param>
    public string? RefuseBackup(IReadOnlyList<KeptRow> rows)
    {
        var awaited = parts.Tables.Placed.Select(table => parts.Layouts.Of(table.Created)?.AwaitedBackup ?? 0)
            .FirstOrDefault(ticks => ticks != 0);
        return awaited != 0 && rows.Any(
            row => CopyKey.TableOf(row.Place) == 0 && !row.Record.SequenceEqual(BitConverter.GetBytes(awaited)))
            ? "this is not the last file that the restore was given: that one was made at "
                + $"{new DateTime(awaited, DateTimeKind.Utc):s}Z"
            : null;
    }

    /// <summary>
    /// Merges rows of a backup into the tables that wait for them, and skips those of other tables. A row without a key
    /// ends the wait of its table.
    /// </summary>
    /// <returns>How many rows were stored by a majority of their owners; null if any was not.</returns>
    public async Task<int?> LoadAsync(IReadOnlyList<KeptRow> rows, CancellationToken stop)
    {
        var tables = parts.Tables.Placed.Where(table => parts.Layouts.Of(table.Created) is { IsLoading: true })
            .ToDictionary(table => table.Created);
        var wanted = rows.Where(row => tables.ContainsKey(CopyKey.TableOf(row.Place)))
            .ToLookup(row => row.Place.Length == CopyKey.TableLength);
        var spread = await Task.WhenAll(wanted[false].Select(async row =>
        {
            var table = tables[CopyKey.TableOf(row.Place)];
            var place = Partitions.PlaceOf(table, row.Place.AsSpan(CopyKey.TableLength));
            var write = CopyRequest.Write(place, row.Record, parts.Gossip.Facts.Generation);
            var copy = await parts.Own.OpenAsync(table.Created).ConfigureAwait(false);
            return await quorums.SpreadAsync(copy, write, default, read: null, stop).ConfigureAwait(false);
        })).ConfigureAwait(false);
        var isDone = Array.TrueForAll(spread, one => one.IsReached);
        foreach (var table in wanted[true].Select(row => tables[CopyKey.TableOf(row.Place)]))
        {
            isDone = isDone
                && await ChangeAsync(table, (known, _) => known with { AwaitedBackup = 0 }, stop).ConfigureAwait(false);
        }

        return isDone ? spread.Length : null;
    }

    private async Task<bool> ChangeAsync(
        Table table, Func<TableLayout, long, TableLayout> change, CancellationToken stop)
    {
        var rows = parts.Layouts.Rows;
        while (rows.Leads && rows.ReadLayouts().Find(row => row.Table == table.Created) is { } row)
        {
            parts.Layouts.Learn(table.Created, row.Value);
            table = parts.Tables.Placed.FirstOrDefault(one => one.Created == table.Created) ?? table;
            var known = parts.Layouts.Of(table.Created)!;
            var step = known.NextVersion(parts.Options.Epoch);
            if (await rows.WriteAsync(table, row, change(known, step) with { Version = step }, stop)
                .ConfigureAwait(false))
            {
                return true;
            }

            await Task.Delay(_pause, parts.Time, stop).ConfigureAwait(false);
        }

        return false;
    }
}
