using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Moves the partitions of placed tables toward the <see cref="Planner"/>'s plan, on the leader. A move has three
/// steps: commit a layout with both the current and the next owners, have the new owners fetch the rows, and commit the
/// next owners alone. All progress is in the Raft log, so a new leader continues from there.
/// </summary>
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

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _betweenCommits = TimeSpan.FromSeconds(1);

    /// <summary>A move is cancelled when one of its members is silent for this long.</summary>
    private static readonly TimeSpan _silenceTimeout = TimeSpan.FromSeconds(8);

    /// <summary>
    /// For each table, the input of the last plan that had no move to start. It is not planned again until that
    /// changes.
    /// </summary>
    private readonly ConcurrentDictionary<long, (long Version, long Definition, List<Candidate> Members)> _idle = [];

    /// <summary>For each table, the timestamp at which its layout was last committed.</summary>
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
            await disks
                .RefreshAsync()
                .WaitAsync(_pause, services.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var proposal = await rows.ChangeSettingsAsync(disks.Update, stop).ConfigureAwait(false);
            if (proposal is not (null or Proposal.Done))
            {
                return false;
            }
        }

        var placed = new List<(Table Table, LayoutRow Row)>();
        foreach (var row in rows.ReadLayouts())
        {
            if (row.Table == 0)
            {
                // The layout's table was dropped.
                _idle.Clear();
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
        services.Layouts.Learn(table.Created, row.Value);
        var settings = services.Layouts.Settings;
        if (services.Layouts.Of(table.Created) is not { } known)
        {
            return false;
        }

        if (known.Version != TableLayout.VersionOf(row.Value))
        {
            // A restore or a recovery has left a disk ahead of the log.
            return await services.Layouts.Rows.WriteAsync(table, row, known, stop).ConfigureAwait(false);
        }

        // After a recovery, moves wait for an operator, because the other disks may still join.
        if (settings.AwaitsResume(known, services.Options.Epoch))
        {
            return false;
        }

        var members = disks.Candidates(settings);
        var version = known.NextVersion(services.Options.Epoch);
        var layouts = known.Partitions.ToArray();
        var ended = await FinishMovesAsync(table, layouts, members, version, stop).ConfigureAwait(false);
        // While some moves are running, commit only once per interval, so that many moves share a commit.
        if (
            Array.Exists(layouts, layout => layout.IsMoving)
            && services.Time.GetElapsedTime(_committedAt.GetValueOrDefault(table.Created)) < _betweenCommits
        )
        {
            return true;
        }

        var mayStart = !settings.IsPaused && (ended > 0 || !IsIdle(table, known, members));
        var begun = mayStart ? StartMoves(table, known, layouts, members, version) : 0;
        if (ended + begun == 0)
        {
            return Array.Exists(layouts, layout => layout.IsMoving);
        }

        Invariant.Holds(
            layouts.Zip(known.Partitions).All(pair => pair.First.MayReplace(pair.Second, version)),
            "a partition gets other holders only at the end of a move to them"
        );
        var next = known with { Version = version, Partitions = [.. layouts] };
        var isDone = await services.Layouts.Rows.WriteAsync(table, row, next, stop).ConfigureAwait(false);
        if (isDone)
        {
            _committedAt[table.Created] = services.Time.GetTimestamp();
            LogMoves(logger, table.Name, begun, ended);
        }

        return isDone;
    }

    /// <summary>Whether the last plan for the same layout, definition and members had no move to start.</summary>
    private bool IsIdle(Table table, TableLayout known, List<Candidate> members) =>
        _idle.TryGetValue(table.Created, out var last)
        && (last.Version, last.Definition) == (known.Version, table.Revision)
        && last.Members.SequenceEqual(members);

    /// <summary>
    /// Completes the moves whose new owners have all rows, and cancels those that can't finish. It changes
    /// <paramref name="layouts"/> in place, and returns how many moves have ended.
    /// </summary>
    private async Task<int> FinishMovesAsync(
        Table table,
        PartitionLayout[] layouts,
        List<Candidate> members,
        long version,
        CancellationToken stop
    )
    {
        var moving = Enumerable.Range(0, layouts.Length).Where(at => layouts[at].IsMoving).ToList();
        var cancelled = moving.FindAll(at => CannotFinish(layouts[at], members));
        // A disk that its moves have made low gets fewer of them from now on.
        var overflowing = cancelled.SelectMany(at => layouts[at].Next.Except(layouts[at].Owners)).Where(IsLow);
        foreach (var (disk, moves) in overflowing.CountBy(disk => disk))
        {
            disks.MoveLimits.ReportOverflow(disk, moves);
        }

        // Ask each new owner to fetch its partitions, and learn which it has finished.
        var fills = moving
            .Except(cancelled)
            .SelectMany(at => layouts[at].Fetchers.Select(disk => (Disk: disk, At: at)));
        var unfilled = await Task.WhenAll(
                fills
                    .GroupBy(fill => fill.Disk, fill => fill.At)
                    .Select(fill => FillAsync(table, fill.Key, [.. fill], layouts, members, stop))
            )
            .ConfigureAwait(false);
        var filled = moving.Except(cancelled).Except(unfilled.SelectMany(numbers => numbers)).ToList();
        cancelled.ForEach(at => layouts[at] = new PartitionLayout(version, layouts[at].Owners, []));
        filled.ForEach(at => layouts[at] = new PartitionLayout(version, layouts[at].Next, []));
        return cancelled.Count + filled.Count;
    }

    /// <summary>Asks a disk to fetch some partitions, or to report on those that it is already fetching.</summary>
    /// <returns>The numbers of those that it does not have yet.</returns>
    private async Task<List<int>> FillAsync(
        Table table,
        Disk disk,
        List<int> numbers,
        PartitionLayout[] layouts,
        List<Candidate> members,
        CancellationToken stop
    )
    {
        if (!disks.IsResponding(disk))
        {
            return numbers;
        }

        var requests = numbers.Select(at =>
            PartitionJobs.Request(
                ReplicaRequestKind.Fill,
                StorageKeys.Partition(table.Created, at),
                layouts[at].Version,
                SourcesOf(layouts[at], members)
            )
        );
        // The first request sends the layout with the moves, so the response for the partition at index i is at i + 1.
        var responses = await server
            .RequestAsync(
                disk.Node,
                requests.Prepend(services.Layouts.FenceRequest(table.Created)),
                stop,
                PeerChannel.CopyReads
            )
            .ConfigureAwait(false);
        return
        [
            .. numbers.Where(
                (_, at) =>
                    responses?[at + 1] is not { } response
                    || response.Disk != disk.Id
                    || PartitionJobs.ResultOf(response) is null
            ),
        ];
    }

    private bool IsLow(Disk disk) => disks.Of(disk.Node)?.IsLow == true;

    /// <summary>
    /// Whether a move must be cancelled or not started: too few of its owners remain, a next owner has left or has no
    /// weight, a new owner's disk is low, or a disk that it needs is silent.
    /// </summary>
    private bool CannotFinish(PartitionLayout layout, List<Candidate> members)
    {
        var sources = ExistingDisks(layout.Owners, members);
        return sources.Count < layout.MinOverlap
            || layout.Next.Any(disk => !members.Exists(member => member.Disk == disk && member.Weight > 0))
            || layout.Next.Except(layout.Owners).Any(IsLow)
            || sources.Concat(layout.Fetchers).Any(disk => disks.SilenceOf(disk.Node) > _silenceTimeout);
    }

    /// <summary>
    /// Starts moves toward the plan, first for partitions that lack a replica. It changes <paramref name="layouts"/> in
    /// place, and returns how many moves it has started.
    /// </summary>
    private int StartMoves(
        Table table,
        TableLayout known,
        PartitionLayout[] layouts,
        List<Candidate> members,
        long version
    )
    {
        var planner = new Planner(members, table.Definition.Leaderless!.N!.Value, table.Name);
        var plan = planner.Plan(layouts.Select(layout => layout.IsMoving ? layout.Next : layout.Owners));
        var pendingMoves = layouts.SelectMany(layout => layout.Fetchers).CountBy(disk => disk).ToDictionary();
        var misplaced = Enumerable
            .Range(0, layouts.Length)
            .Where(at => !known.Partitions[at].IsMoving && !plan[at].ToHashSet().SetEquals(layouts[at].Owners))
            .OrderBy(at => ExistingDisks(layouts[at].Owners, members).Count)
            .ToList();
        var begun = 0;
        // A partition waits while the plan has found too few owners for it.
        foreach (var at in misplaced.Where(at => plan[at].Length == planner.Replicas && planner.Replicas > 0))
        {
            var move = new PartitionLayout(version, layouts[at].Owners, plan[at]);
            if (CanStart(move))
            {
                foreach (var fetcher in move.Fetchers)
                {
                    pendingMoves[fetcher] = pendingMoves.GetValueOrDefault(fetcher) + 1;
                }

                layouts[at] = move;
                begun++;
#if CHAOS
                layouts[at] = StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint)
                    ? new(version, plan[at], [])
                    : move;
#endif
            }
        }

        if (misplaced.Count == 0)
        {
            _idle[table.Created] = (known.Version, table.Revision, members);
        }

        return begun;

        // All disks that the move needs must respond, and each fetching disk must be below its limit of moves.
        bool CanStart(PartitionLayout candidate) =>
            !CannotFinish(candidate, members)
            && ExistingDisks(candidate.Owners, members).Concat(candidate.Fetchers).All(disks.IsResponding)
            && candidate.Fetchers.All(disk => pendingMoves.GetValueOrDefault(disk) < MoveLimitOf(disk, candidate));
    }

    /// <summary>
    /// How many moves may be pending for a disk. One that already owns the partition needs no space for it, so its
    /// limit does not apply.
    /// </summary>
    private int MoveLimitOf(Disk disk, PartitionLayout move) =>
        move.Owners.Contains(disk) ? MoveLimits.Maximum : disks.MoveLimits.Of(disk);

    /// <summary>Those of the given disks that still belong to a member.</summary>
    public static List<Disk> ExistingDisks(ImmutableArray<Disk> disks, List<Candidate> members) =>
        [.. disks.Where(disk => disk.Id != 0 && members.Exists(member => member.Disk == disk))];

    /// <summary>
    /// The bit mask of the owners that a new owner reads: all that remain, because a write with <c>w=1</c> may be on
    /// only one.
    /// </summary>
    private static ulong SourcesOf(PartitionLayout layout, List<Candidate> members)
    {
        var sources = ExistingDisks(layout.Owners, members);
#if CHAOS
        sources =
            StateMachine.Mutant.Is(StateMachine.PlacementMutants.FillFromOne) ? sources[..1]
            : StateMachine.Mutant.Is(StateMachine.PlacementMutants.SkipSilentSource) ? sources[..layout.MinOverlap]
            : sources;
#endif
        return sources.Aggregate(0ul, (set, disk) => set | (1ul << layout.Owners.IndexOf(disk)));
    }

    [LoggerMessage(1914, LogLevel.Information, "moves partitions of {Table}: {Begun} begin, {Ended} end")]
    private static partial void LogMoves(ILogger logger, string table, int begun, int ended);
}
