using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Moves the partitions of placed tables toward the <see cref="Planner"/>'s plan, on the leader. A move has three
/// steps: commit a layout with both the current and the next owners, have the new owners fetch the rows, and commit the
/// next owners alone. All progress is in the Raft log, so a new leader continues from there.
/// </summary>
/// <remarks>
/// A layout says which disks own each partition of a table. This file has the loop that commits layouts.
/// PartitionMover.Starting.cs chooses the moves to start, and PartitionMover.Finishing.cs drives, completes and cancels
/// them. For example, a partition's layout goes from {A, B, C} to "{A, B, C}, next {A, B, D}", and then to {A, B, D}.
/// </remarks>
/// <param name="services">
/// The shared services. <c>Layouts</c> caches the newest layouts, and <c>Layouts.Rows</c> reads and writes those in
/// the Raft log.
/// </param>
/// <param name="server">Sends requests to any replica.</param>
/// <param name="disks">Polls the members for their disk ids and free space.</param>
/// <param name="logger">Where the moves are logged.</param>
internal sealed partial class PartitionMover(
    LeaderlessServices services,
    ReplicaServer server,
    DiskMonitor disks,
    ILogger logger
)
{
    /// <summary>
    /// This many tables advance together: they share a commit's sync, and the wait for a slow member.
    /// </summary>
    private const int TablesAtOnce = 16;

    /// <summary>The <see cref="LayoutRow.Table"/> of a layout that a dropped table has left behind.</summary>
    private const long DroppedTable = 0;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _betweenCommits = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The timestamp at which each table's layout was last committed. The key is the table's id, which is the revision
    /// that created it (<c>Table.Created</c>).
    /// </summary>
    private readonly ConcurrentDictionary<long, long> _committedAt = [];

    /// <summary>Runs until nothing is moving, or this node is no longer the leader.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (services.Layouts.Rows.IsLeader && await AdvanceAllAsync(stop).ConfigureAwait(false))
        {
            await Task.Delay(_pause, services.Time, stop).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Records the members' current disks in the log, and advances the moves of all tables once. Returns whether to
    /// check again soon.
    /// </summary>
    private async Task<bool> AdvanceAllAsync(CancellationToken stop)
    {
        var rows = services.Layouts.Rows;
        var isBusy = false;
        if (services.Tables.Placed.Count > 0)
        {
            // Wait only briefly: a slow member's response counts in a later round.
            await disks
                .RefreshAsync()
                .WaitAsync(_pause, services.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // Update returns the settings with what the members have reported. ChangeSettingsAsync commits that.
            var proposal = await rows.ChangeSettingsAsync(disks.Update, stop).ConfigureAwait(false);

            // A null proposal means that the log already has these disks. The plans are made from the recorded ones, so
            // after a failure nothing moves. ReplicaMaintenance starts this loop again soon.
            var isRecorded = proposal is null or Proposal.Done;
            if (!isRecorded)
            {
                return false;
            }
        }

        var placed = new List<(Table Table, LayoutRow Row)>();
        foreach (var row in rows.ReadLayouts())
        {
            if (row.Table == DroppedTable)
            {
                // Both caches have an entry for the dropped table. Its id is unknown now, so clear them for all tables.
                _idlePlans.Clear();
                _committedAt.Clear();
                await rows.RemoveAsync(row, stop).ConfigureAwait(false);
            }
            else if (services.Tables.Placed.FirstOrDefault(table => table.Created == row.Table) is { } table)
            {
                placed.Add((table, row));
            }
        }

        foreach (var chunk in placed.Chunk(TablesAtOnce))
        {
            var busy = await Task.WhenAll(chunk.Select(one => AdvanceAsync(one.Table, one.Row, stop)))
                .ConfigureAwait(false);
            isBusy |= busy.Contains(true);
        }

        return isBusy;
    }

    /// <summary>Finishes and starts the moves of one table, and commits the resulting layout.</summary>
    /// <returns>Whether to check again soon.</returns>
    private async Task<bool> AdvanceAsync(Table table, LayoutRow row, CancellationToken stop)
    {
        // "current" becomes the newer of the log's layout and this node's cached one; null if the table was dropped.
        services.Layouts.Learn(table.Created, row.Value);
        var settings = services.Layouts.Settings;
        if (services.Layouts.Of(table.Created) is not { } current)
        {
            return false;
        }

        if (current.Version != TableLayout.VersionOf(row.Value))
        {
            // A restore or a recovery has left a newer layout on a disk than the log has. Commit that one first.
            return await services.Layouts.Rows.WriteAsync(table, row, current, stop).ConfigureAwait(false);
        }

        // A recovery starts the next epoch with only one member. Moves then wait until an operator resumes them,
        // because the other members may still rejoin with their rows.
        if (settings.AwaitsResume(current, services.Options.Epoch))
        {
            return false;
        }

        // Change a copy of the partitions' layouts: first end moves, and then start new ones.
        var members = disks.Candidates(settings);
        var version = current.NextVersion(services.Options.Epoch);
        var layouts = current.Partitions.ToArray();
        var ended = await FinishMovesAsync(table, layouts, members, version, stop).ConfigureAwait(false);
        if (ShouldDelayCommit(table, layouts))
        {
            return true;
        }

        // Planning is skipped for an idle table: its last plan found nothing to move, and neither the table nor the
        // members have changed since. An operator's pause stops only new moves, so the running ones still end above.
        var mayStart = !settings.IsPaused && (ended > 0 || !IsIdle(table, current, members));
        var started = mayStart ? StartMoves(table, current, layouts, members, version) : 0;
        if (ended + started == 0)
        {
            // There is nothing to commit. Keep polling while new owners are still fetching rows.
            return Array.Exists(layouts, layout => layout.IsMoving);
        }

        Invariant.Holds(
            layouts.Zip(current.Partitions).All(pair => pair.First.MayReplace(pair.Second, version)),
            "a partition gets other holders only at the end of a move to them"
        );
        // The write fails if the layout's row or the table's definition has changed since they were read.
        var next = current with
        {
            Version = version,
            Partitions = [.. layouts],
        };
        var isCommitted = await services.Layouts.Rows.WriteAsync(table, row, next, stop).ConfigureAwait(false);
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
    /// id. The id 0 is a placeholder for a member that has never reported a disk, and does not count.
    /// </summary>
    public static List<Disk> ExistingDisks(ImmutableArray<Disk> disks, List<Candidate> members) =>
        [.. disks.Where(disk => disk.Id != 0 && members.Exists(member => member.Disk == disk))];

    [LoggerMessage(1914, LogLevel.Information, "moves partitions of {Table}: {Begun} begin, {Ended} end")]
    private static partial void LogMoves(ILogger logger, string table, int begun, int ended);
}
