using System.Threading.Channels;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The background loop for tables without a leader. It keeps this node's replica in line with the table definitions,
/// and starts each job when it is due: comparisons, partition moves, tombstone sweeps and so on. Each job is a separate
/// task, so a silent node blocks no other job. The loop sleeps until such a table exists. A table is either stored by
/// all voters, or placed: split into partitions, whose owners its layout lists.
/// </summary>
/// <remarks>
/// The loop runs twice a second, so a pass without work must not walk the tables. A step that walks them remembers the
/// <see cref="JobInputs"/> with which it last ran, a summary of the definitions, layouts and members. The step is
/// skipped while that summary stays the same.
/// </remarks>
/// <param name="voteTransition">Knows whether the leader is waiting to give this node a vote, or to remove it.</param>
/// <param name="learnerDelivery">
/// Sends a learner's rows to the voters, because it may have the only copy of a write.
/// </param>
/// <param name="folderMerge">Merges the rows of a folder that was set aside back into the tables.</param>
/// <param name="lostTables">Moves the rows of tables that a recovery has lost to files.</param>
internal sealed class ReplicaMaintenance(
    LeaderlessServices services,
    AntiEntropy antiEntropy,
    VoteTransition voteTransition,
    LearnerDelivery learnerDelivery,
    TombstoneSweep sweep,
    SpaceReclaimer reclaimer,
    PartitionMover mover,
    HintedRowDelivery hintedRows,
    FolderMerge folderMerge,
    LostTables lostTables
) : IAsyncDisposable
{
    private const string FirstGreetingJob = "first greeting";

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// On a low disk, tombstones and expired rows are swept this often, instead of once per
    /// <see cref="LeaderlessOptions.CompareEvery"/>.
    /// </summary>
    private static readonly TimeSpan _sweepIntervalOnLowDisk = TimeSpan.FromSeconds(15);

    private readonly BackgroundLoops _loops = new();

    // Holds at most one wake-up, so that those which arrive during a pass cause only one more.
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(1);

    /// <summary>The latest task of each job that was ever started, by the job's name.</summary>
    private readonly Dictionary<string, Task> _jobs = new(StringComparer.Ordinal);
    private long _sweptAt;
    private volatile bool _hasGreetedWitnesses;

    /// <summary>The inputs with which the replica's tables were last brought in line with the definitions.</summary>
    private JobInputs? _syncedWith;

    /// <summary>The inputs with which the index of rows with conflicts was last filled.</summary>
    private (JobInputs, long OverflowResets)? _indexedWith;

    /// <summary>The present inputs of that index. <c>OverflowResets</c> rises when it must scan rows again.</summary>
    private (JobInputs, long OverflowResets) IndexInputs =>
        (services.ReadJobInputs(), services.Local.Open().Conflicts.OverflowResets);

    public void Start() =>
        _loops.Start("leaderless upkeep", OnFailure.Restart, stop => Task.Run(() => RunAsync(stop), stop));

    /// <summary>Makes the loop check for work now.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();
        await Task.WhenAll(_jobs.Values);
    }

    private async Task RunAsync(CancellationToken stop)
    {
        // The first wake-up comes when a table without a leader exists.
        await _wakes.Reader.WaitToReadAsync(stop);
        _sweptAt = services.Time.GetTimestamp();
        await using var timer = services.Time.CreateTimer(_ => Wake(), null, _pollInterval, _pollInterval);
        while (await _wakes.Reader.ReadAsync(stop))
        {
            if (!await services.Guard.AdoptAsync())
            {
                // The folder is from before a recovery. No job may use it until this node knows which of its tables the
                // recovery has kept. Any response from another member says that, so contact them, and try again.
                StartJobIfIdle("greeting", services.Witnesses.GreetAsync);
                continue;
            }

            var inputs = services.ReadJobInputs();
            if (inputs != _syncedWith)
            {
                await SyncTablesAsync();
                _syncedWith = inputs;
            }

            await PersistStateAsync();
            NotifyWitnesses();
            StartLossHandling();
            StartComparisons();
            StartProbes();
            StartUpkeep();
        }
    }

    /// <summary>
    /// Starts to move rows to files: those of tables that a recovery has lost, and of tables that have continued
    /// without this disk (<c>--accept-loss</c>).
    /// </summary>
    private void StartLossHandling()
    {
        if (lostTables.IsDue)
        {
            StartJobIfIdle("lost tables", lostTables.RunAsync);
        }

        if (services.Abandoned.Pending.Any())
        {
            // The replica loses its rows of those tables, so their finished comparisons must no longer count as proof
            // that it has all rows.
            StartJobIfIdle(
                "abandoned rows",
                token => services.Abandoned.HandlePendingAsync(antiEntropy.DiscardComparisons, token)
            );
        }
    }

    /// <summary>
    /// Starts the due comparisons with each other member. A learner also sends its rows to the voters.
    /// </summary>
    private void StartComparisons()
    {
        // members.Nodes has only the voters, while Gossip.MemberNames includes the learners.
        var members = services.Gossip.Membership;
        var isVoter = members.LocalIndex >= 0;
        foreach (var node in services.Gossip.MemberNames.Where(node => node != services.Options.Node))
        {
            // The tables that all voters store are compared only with voters. A learner does that too if it is about to
            // get its vote, because it must fetch their rows first. Placed tables may be on any member.
            var needsVoterTables = isVoter || voteTransition.IsPending(members);
            var includeVoterTables = needsVoterTables && members.Nodes.Contains(node);
            var hasTables = includeVoterTables || services.Tables.Placed.Count > 0;
            if (hasTables && antiEntropy.MayBeDue(node, includeVoterTables))
            {
                StartJobIfIdle(
                    $"compare {node}",
                    token => antiEntropy.CompareDueAsync(node, includeVoterTables, token)
                );
            }
        }

        if (!isVoter)
        {
            foreach (var voter in members.Nodes)
            {
                StartJobIfIdle($"deliver {voter}", token => learnerDelivery.RunDueAsync(voter, token));
            }
        }
    }

    /// <summary>
    /// Pings the members that reads have found down, until they respond. A failure expires after a few seconds, and the
    /// next read would then wait for such a member again.
    /// </summary>
    private void StartProbes()
    {
        foreach (var node in services.Gossip.MemberNames.Where(node => node != services.Options.Node))
        {
            // A ping must name a table, and any will do.
            if (
                services.Peers.QueueTo(node, PeerChannel.CopyReads).HasFailed
                && services.Tables.Leaderless.FirstOrDefault() is { } table
            )
            {
                var ping = ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table.Created);
                StartJobIfIdle(
                    $"probe {node}",
                    token => services.Peers.RequestAllAsync(node, [ping], token, PeerChannel.CopyReads)
                );
            }
        }
    }

    /// <summary>Starts the remaining jobs, each when it is due.</summary>
    private void StartUpkeep()
    {
        // Starting a job wakes another thread, which costs an idle node more than these checks do.
        if (!IsRunning("index") && IndexInputs != _indexedWith)
        {
            StartJobIfIdle("index", IndexConflictsAsync);
        }

        if (!IsRunning("hinted rows") && hintedRows.IsDue)
        {
            StartJobIfIdle("hinted rows", hintedRows.RunAsync);
        }

        if (services.Layouts.Rows.IsLeader)
        {
            StartJobIfIdle("moves", mover.RunAsync);
        }

        if (IsSweepDue())
        {
            StartJobIfIdle("sweep", SweepAsync);
        }

        // An operator has provided a folder that was set aside, so that its rows are merged back.
        if (services.Tables.Leaderless.Count > 0 && folderMerge.IsDue)
        {
            StartJobIfIdle("merge", folderMerge.RunAsync);
        }

        if (reclaimer.IsDue)
        {
            StartJobIfIdle("space reclaim", token => Task.Run(() => reclaimer.Reclaim(token), token));
        }
    }

    /// <summary>Adds new tables to the replica, stores their layouts, and removes dropped tables.</summary>
    private async Task SyncTablesAsync()
    {
        var replica = services.Local.Open();
        foreach (var table in services.Tables.Leaderless)
        {
            // A table's id is the revision that created it. Opening it adds it to the replica.
            await services.Local.OpenAsync(table.Created);
            if (Partitions.IsPlaced(table))
            {
                // Store its newest layout, so that this node never reports an older one after a restart.
                await services.Layouts.PersistAsync(table.Created);
            }
            else
            {
                // A replica that may have lost writes counts for reads again once enough comparisons have finished.
                await antiEntropy.UpdateCompletenessAsync(table.Created);
            }
        }

        // The tables that the replica still stores, although the log has dropped them.
        foreach (var gone in replica.Tables.States.Keys.Where(services.Tables.IsGone))
        {
            // Writes that this node acknowledged without a majority may have followed the drop. So wait until the
            // queued writes are on disk, and save such rows to a file before the table is removed.
            await replica.DrainAsync();
            services.Isolated.SaveDropped(gone);
            await replica.ChangeTablesAsync(tables => tables.Without(gone));
        }

        // Forget what is cached about dropped tables and former members.
        services.Layouts.Prune(services.Tables);
        replica.WriteCounts.Prune(services.Tables.IsGone);
        learnerDelivery.Prune();
        antiEntropy.Prune();
    }

    /// <summary>Stores the state that is otherwise only in memory, if it has changed.</summary>
    private async Task PersistStateAsync()
    {
        // Store the members and the progress of the sweeps, how far the other members have written, and which tables
        // have writes that were acknowledged without a majority.
        await services.Gossip.PersistAsync();
        await services.Guard.PersistAsync();
        await services.Isolated.PersistAsync();

        // Store the known retries, so that their earlier attempts are still rejected after a restart.
        if (services.Local.Attempts.TakeUnsaved() is { } retries)
        {
            await services.Local.Open().StoreMetadataAsync(MetadataKeys.Retries, retries);
        }
    }

    /// <summary>
    /// Tells the witnesses, the members that would detect a rollback of this node's folder, how far its replica has
    /// written (its mark). After a start, requests wait for the first such exchange, the greeting, so that they don't
    /// read old rows from a rolled-back folder.
    /// </summary>
    private void NotifyWitnesses()
    {
        if (services.Tables.Leaderless.Count == 0)
        {
            return;
        }

        var isFirstPass = !_jobs.ContainsKey(FirstGreetingJob);
        if (!_hasGreetedWitnesses)
        {
            StartJobIfIdle(FirstGreetingJob, GreetWitnessesAsync);
        }

        if (isFirstPass)
        {
            // The greeting that has just started contacts all witnesses.
            return;
        }

        foreach (var node in services.Witnesses.OutdatedWitnesses)
        {
            StartJobIfIdle($"mark {node}", token => services.Witnesses.ExchangeMarksAsync(node, token));
        }
    }

    private async Task GreetWitnessesAsync(CancellationToken stop)
    {
        await services.Witnesses.GreetAsync(stop);
        _hasGreetedWitnesses = true;
    }

    /// <summary>Fills the index of rows with several versions, for the tables that keep concurrent versions.</summary>
    private async Task IndexConflictsAsync(CancellationToken stop)
    {
        var inputs = IndexInputs;
        foreach (
            var table in services.Tables.Leaderless.Where(table => table.Definition.Conflicts.KeepsConcurrentVersions())
        )
        {
            var replica = await services.Local.OpenAsync(table.Created);
            replica.Conflicts.FillTable(replica, table, stop);
        }

        _indexedWith = inputs;
    }

    private bool IsSweepDue()
    {
        var since = services.Time.GetElapsedTime(Volatile.Read(ref _sweptAt));
        return since >= services.Options.CompareEvery
            || (since >= _sweepIntervalOnLowDisk && services.Options.IsDiskLow());
    }

    private async Task SweepAsync(CancellationToken stop)
    {
        // The previous sweep may have finished since this one was found due.
        if (IsSweepDue())
        {
            await sweep.RunAsync(stop);
            Volatile.Write(ref _sweptAt, services.Time.GetTimestamp());
        }
    }

    private bool IsRunning(string name) => _jobs.TryGetValue(name, out var job) && !job.IsCompleted;

    /// <summary>Starts a job, unless the previous one of that name is still running.</summary>
    private void StartJobIfIdle(string name, Func<CancellationToken, Task> job)
    {
        if (!IsRunning(name))
        {
            // A job that fails is due again in the next iteration.
            _jobs[name] = BackgroundTasks.QueueJobAsync($"leaderless {name}", () => job(_loops.Token));
        }
    }
}
