using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Moves the partitions of placed tables toward the <see cref="Planner"/>'s plan, on the leader. A move has three
/// steps: commit a layout with both the current and the next owners, have the new owners fetch the rows, and commit the
/// next owners alone. Without the first step, the new owners would miss the writes that arrive while they fetch. All
/// progress is in the Raft log, so a new leader continues from there.
/// </summary>
/// <remarks>
/// A placed table is split into partitions, and its layout says which members' disks own (store) each. This file has
/// the loop that commits layouts. PartitionMover.Starting.cs chooses the moves to start, and
/// PartitionMover.Finishing.cs drives, completes and cancels them. For example, a partition's layout goes from {A, B,
/// C} to "{A, B, C}, next {A, B, D}", and then to {A, B, D}. The loop runs in rounds. A round skips the tables that are
/// at rest: no move is running, and none can start.
/// </remarks>
/// <param name="services">
/// The shared services. <c>Layouts</c> caches the newest layouts, and <c>Layouts.Rows</c> reads and writes those in
/// the Raft log.
/// </param>
internal sealed partial class PartitionMover(
    LeaderlessServices services,
    ReplicaServer server,
    DiskMonitor diskMonitor,
    ILogger logger
)
{
    /// <summary>
    /// This many tables advance together: they share a commit's sync, and the wait for a slow member.
    /// </summary>
    private const int TablesAtOnce = 16;

    /// <summary>The <see cref="LayoutRow.Table"/> of a layout that a dropped table has left behind.</summary>
    private const long DroppedTable = 0;

    /// <summary>The shortest time between rounds, and the longest that one waits for a poll of the members.</summary>
    private static readonly TimeSpan _shortDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>The time between a table's commits while moves run, and the longest time between rounds.</summary>
    private static readonly TimeSpan _betweenCommits = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The timestamp at which each table's layout was last committed. The key is the table's id, which is the revision
    /// that created it (<c>Table.Created</c>).
    /// </summary>
    private readonly ConcurrentDictionary<long, long> _committedAt = [];

    /// <summary>
    /// For each table, the inputs of the last round that found no move to start or to end. Planning is expensive, so
    /// the table is not planned again until they change.
    /// </summary>
    private readonly ConcurrentDictionary<long, PlanInputs> _lastIdleInputs = [];

    /// <summary>
    /// The inputs of the last round if it found all tables at rest, and otherwise null. While they stay the same, a
    /// round does not even read the layouts. <c>JobInputs</c> changes with any table, layout or setting.
    /// </summary>
    private (JobInputs Inputs, MemberStates Members)? _allAtRestWith;

    /// <summary>Runs until no table needs another round, or this node is no longer the leader.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (services.Layouts.Rows.IsLeader)
        {
            var busyTables = await RunRoundAsync(stop);
            if (busyTables == 0)
            {
                return;
            }

            // A round polls every pending move, so rounds over many tables are further apart.
            var pause = _shortDelay * Math.Ceiling((double)busyTables / TablesAtOnce);
            await Task.Delay(pause < _betweenCommits ? pause : _betweenCommits, services.Time, stop);
        }
    }

    /// <summary>Advances the moves of all tables once, and returns how many tables to check again soon.</summary>
    private async Task<int> RunRoundAsync(CancellationToken stop)
    {
        if (services.Tables.Placed.Count > 0 && !await RecordDisksAsync(stop))
        {
            // Plans are made from the recorded disks, so nothing may move. ReplicaMaintenance starts the loop again.
            return 0;
        }

        var inputs = services.ReadJobInputs();
        var members = new MemberStates(services.Layouts.Settings, diskMonitor);
        var isStillAtRest = _allAtRestWith is { } last && last.Inputs == inputs && last.Members.IsSameAs(members);
        if (isStillAtRest)
        {
            return 0;
        }

        // Remove the layouts that dropped tables have left in the log, and collect the tables that need work.
        var tables = services.Tables.Placed.ToDictionary(table => table.Created);
        var pending = new List<(Table Table, LayoutRow Row)>();
        var layoutRows = services.Layouts.Rows.ReadLayouts();
        foreach (var row in layoutRows)
        {
            if (row.Table == DroppedTable)
            {
                await services.Layouts.Rows.RemoveAsync(row, stop);
            }
            else if (tables.TryGetValue(row.Table, out var table) && !IsAtRest(table, members))
            {
                pending.Add((table, row));
            }
        }

        ForgetTablesExcept(tables);
        var busyTables = await AdvanceTablesAsync(pending, stop);
        var areAllAtRest = pending.Count == 0 && !layoutRows.Exists(row => row.Table == DroppedTable);
        _allAtRestWith = areAllAtRest ? (inputs, members) : null;
        return busyTables;
    }

    /// <summary>Polls the members, and records their current disks in the log; false if that commit fails.</summary>
    private async Task<bool> RecordDisksAsync(CancellationToken stop)
    {
        await PollMembersAsync(stop);
        var proposal = await services.Layouts.Rows.ChangeSettingsAsync(diskMonitor.WithReports, stop);

        // A null proposal means that the log already has these disks.
        return proposal is null or Proposal.Done;
    }

    private void ForgetTablesExcept(Dictionary<long, Table> existing)
    {
        foreach (var gone in _lastIdleInputs.Keys.Union(_committedAt.Keys).Where(table => !existing.ContainsKey(table)))
        {
            _lastIdleInputs.TryRemove(gone, out _);
            _committedAt.TryRemove(gone, out _);
        }
    }

    /// <summary>Advances tables, several at a time, and returns how many to check again soon.</summary>
    private async Task<int> AdvanceTablesAsync(List<(Table Table, LayoutRow Row)> tables, CancellationToken stop)
    {
        var busyTables = 0;
        foreach (var chunk in tables.Chunk(TablesAtOnce))
        {
            var results = await Task.WhenAll(chunk.Select(entry => AdvanceAsync(entry.Table, entry.Row, stop)));
            busyTables += results.Count(isBusy => isBusy);

            // Keep polling during a long round, or the members would seem silent, and their moves be cancelled.
            await PollMembersAsync(stop);
        }

        return busyTables;
    }

    /// <summary>Polls the members if that is due. It waits only briefly: a slow one's response counts later.</summary>
    private async Task PollMembersAsync(CancellationToken stop) =>
        await diskMonitor
            .RefreshAsync()
            .WaitAsync(_shortDelay, services.Time, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Whether none of a table's partitions is moving, and no move can start.</summary>
    private bool IsAtRest(Table table, MemberStates members) =>
        services.Layouts.Of(table.Created) is { } layout
        && HasNothingToStart(table, layout, members)
        && !layout.Partitions.Any(partition => partition.IsMoving);

    /// <summary>Whether a round with the same layout, definition and members has found no move to start.</summary>
    private bool HasNothingToStart(Table table, TableLayout current, MemberStates members) =>
        _lastIdleInputs.TryGetValue(table.Created, out var last)
        && (last.LayoutVersion, last.DefinitionRevision) == (current.Version, table.Revision)
        && last.Members.IsSameAs(members);

    /// <summary>Advances the moves of one table, unless a restore or a recovery must be dealt with first.</summary>
    /// <returns>Whether to check again soon.</returns>
    private async Task<bool> AdvanceAsync(Table table, LayoutRow row, CancellationToken stop)
    {
        // The cache keeps the newer of the log's layout and the one that it has. It has none for a dropped table.
        services.Layouts.Learn(table.Created, row.Value);
        var settings = services.Layouts.Settings;
        if (services.Layouts.Of(table.Created) is not { } current)
        {
            return false;
        }

        if (current.Version != TableLayout.VersionOf(row.Value))
        {
            // A restore or a recovery has left a newer layout on a disk than the log has. Commit that one first.
            return await services.Layouts.Rows.WriteAsync(table, row, current, stop);
        }

        // A recovery starts the next epoch with only one member. Moves then wait until an operator resumes them,
        // because the other members may still rejoin with their rows.
        var members = new MemberStates(settings, diskMonitor);
        if (settings.AwaitsResume(current, services.Options.Epoch))
        {
            _lastIdleInputs[table.Created] = new PlanInputs(current.Version, table.Revision, members);
            return false;
        }

        return await EndAndStartMovesAsync(table, row, current, members, settings.IsPaused, stop);
    }

    /// <summary>
    /// Builds a table's next layout in a copy of the <paramref name="current"/> one: it first ends moves, and then
    /// starts new ones. It commits that layout if anything has changed.
    /// </summary>
    /// <param name="isPaused">Whether an operator has paused the moves. The running ones still end.</param>
    /// <returns>Whether to check again soon.</returns>
    private async Task<bool> EndAndStartMovesAsync(
        Table table,
        LayoutRow row,
        TableLayout current,
        MemberStates members,
        bool isPaused,
        CancellationToken stop
    )
    {
        var version = current.NextVersion(services.Options.Epoch);
        var layouts = current.Partitions.ToArray();
        var ended = await FinishMovesAsync(table, layouts, members, version, stop);
        if (ShouldDelayCommit(table, layouts))
        {
            return true;
        }

        // A move that has ended may make room for another, so the table is then planned in any case.
        var mayStart = !isPaused && (ended > 0 || !HasNothingToStart(table, current, members));
        var started = mayStart ? StartMoves(table, current, layouts, members, version) : 0;
        if (ended + started == 0)
        {
            // There is nothing to commit. Keep polling while new owners are still fetching rows.
            _lastIdleInputs[table.Created] = new PlanInputs(current.Version, table.Revision, members);
            return Array.Exists(layouts, layout => layout.IsMoving);
        }

        Expect.That(
            layouts.Zip(current.Partitions).All(pair => pair.First.MayReplace(pair.Second, version)),
            "a partition gets other holders only at the end of a move to them"
        );
        var next = current with { Version = version, Partitions = [.. layouts] };

        // The write fails if the layout's row or the table's definition has changed since they were read.
        var isCommitted = await services.Layouts.Rows.WriteAsync(table, row, next, stop);
        if (isCommitted)
        {
            _committedAt[table.Created] = services.Time.GetTimestamp();
            LogMoves(logger, table.Name, started, ended);
        }

        return isCommitted;
    }

    /// <summary>
    /// While some moves are running, a table commits only once a second, so that many moves share a commit. Discarding
    /// this round's changes loses nothing, because the next round finds the same moves ended.
    /// </summary>
    private bool ShouldDelayCommit(Table table, PartitionLayout[] layouts) =>
        Array.Exists(layouts, layout => layout.IsMoving)
        && services.Time.GetElapsedTime(_committedAt.GetValueOrDefault(table.Created)) < _betweenCommits;

    /// <summary>
    /// Those of the given disks that still exist. A disk is gone if its member was removed, or now has one with another
    /// id. The placeholder for a member that has never reported a disk does not count.
    /// </summary>
    public static List<Disk> SurvivingDisks(ImmutableArray<Disk> disks, List<Candidate> members) =>
        [.. disks.Where(disk => disk.Id != Disk.UnknownId && members.Exists(member => member.Disk == disk))];

    [LoggerMessage(1914, LogLevel.Information, "moving partitions of {Table}: {Begun} moves started, {Ended} finished")]
    private static partial void LogMoves(ILogger logger, string table, int begun, int ended);

    /// <summary>All that a table's plan depends on. The members include the settings, such as the pause.</summary>
    private readonly record struct PlanInputs(long LayoutVersion, long DefinitionRevision, MemberStates Members);
}
