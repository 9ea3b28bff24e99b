using System.Threading.Channels;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The background loop for tables without a leader. It keeps this node's replica in line with the table definitions,
/// and starts each job when it is due: comparisons, partition moves, tombstone sweeps and so on. Each job is a separate
/// task, so a silent node blocks no other job. The loop sleeps until such a table exists.
/// </summary>
internal sealed class ReplicaMaintenance(
    LeaderlessServices services,
    AntiEntropy antiEntropy,
    VoteTransition transition,
    LearnerDelivery delivery,
    TombstoneSweep sweep,
    SpaceReclaimer reclaimer,
    PartitionMover mover,
    HintedRowDelivery hintedRows,
    FolderMerge folderMerge,
    LostTables lostTables
) : IAsyncDisposable
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// On a low disk, tombstones and expired rows are swept this often, instead of once per
    /// <see cref="LeaderlessOptions.CompareEvery"/>.
    /// </summary>
    private static readonly TimeSpan _sweepIntervalOnLowDisk = TimeSpan.FromSeconds(15);

    private readonly CancellationTokenSource _stopping = new();

    // Holds at most one wake-up, so that those which arrive during a pass cause only one more.
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(1);
    private readonly Dictionary<string, Task> _jobs = new(StringComparer.Ordinal);
    private Task _running = Task.CompletedTask;
    private long _sweptAt;
    private volatile bool _hasGreetedWitnesses;

    /// <summary>Starts the loop.</summary>
    public void Start() =>
        _running = BackgroundTasks.RunAsync(
            "leaderless upkeep",
            OnFailure.Restart,
            stop => Task.Run(() => RunAsync(stop), stop),
            _stopping.Token
        );

    /// <summary>Makes the loop check for work now.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        await Task.WhenAll(_jobs.Values);
        _stopping.Dispose();
    }

    private async Task RunAsync(CancellationToken stop)
    {
        // The first wake-up comes when a table without a leader exists.
        await _wakes.Reader.WaitToReadAsync(stop).ConfigureAwait(false);
        _sweptAt = services.Time.GetTimestamp();
        await using var timer = services.Time.CreateTimer(_ => Wake(), null, _pollInterval, _pollInterval);
        while (await _wakes.Reader.ReadAsync(stop).ConfigureAwait(false))
        {
            if (!await services.Guard.AdoptAsync().ConfigureAwait(false))
            {
                // The folder is from before a recovery, and can't be used (adopted) until this node knows which of its
                // tables still belong to the cluster. The other members say so in any frame, and the greeting exchanges
                // one with them.
                StartJobIfIdle("greeting", services.Witnesses.GreetAsync);
                continue;
            }

            await SyncTablesAsync().ConfigureAwait(false);
            NotifyWitnesses();
            StartLossHandling();
            StartComparisons();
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
            // The replica loses its rows of those tables, so their finished comparisons must be forgotten.
            StartJobIfIdle("abandoned rows", token => services.Abandoned.HandlePendingAsync(antiEntropy.Forget, token));
        }
    }

    /// <summary>
    /// Starts the due comparisons with each other member. A learner also sends its rows to the voters.
    /// </summary>
    private void StartComparisons()
    {
        // Its Nodes are only the voters, while Gossip.Members includes the learners.
        var members = services.Gossip.Membership;
        var isVoter = members.LocalIndex >= 0;
        antiEntropy.Prune();
        foreach (var node in services.Gossip.Members.Where(node => node != services.Options.Node))
        {
            // Voters compare the tables that all voters store, and so does a learner that is about to get its vote.
            // Placed tables may be on any member.
            var includeVoterTables = (isVoter || transition.IsPending(members)) && members.Nodes.Contains(node);
            if (includeVoterTables || services.Tables.Placed.Count > 0)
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
                StartJobIfIdle($"deliver {voter}", token => delivery.RunDueAsync(voter, token));
            }
        }
    }

    /// <summary>Starts the remaining jobs, each when it is due.</summary>
    private void StartUpkeep()
    {
        StartJobIfIdle("index", IndexConflictsAsync);
        StartJobIfIdle("hinted rows", hintedRows.RunAsync);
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

    /// <summary>
    /// Adds new tables to the replica and removes dropped ones. It also stores the state that is otherwise only in
    /// memory.
    /// </summary>
    private async Task SyncTablesAsync()
    {
        var replica = services.Local.Open();
        foreach (var table in services.Tables.Leaderless)
        {
            // A table's id is the revision that created it. Opening it adds it to the replica.
            await services.Local.OpenAsync(table.Created).ConfigureAwait(false);
            if (Partitions.IsPlaced(table))
            {
                await services.Layouts.PersistAsync(table.Created).ConfigureAwait(false);
            }
            else
            {
                await antiEntropy.UpdateCompletenessAsync(table.Created).ConfigureAwait(false);
            }
        }

        foreach (var gone in replica.Tables.States.Keys.Where(services.Tables.IsGone))
        {
            // Writes that this node acknowledged without a majority may have followed the drop. So wait until the
            // queued writes are on disk, and save such rows to a file before the table is removed.
            await replica.DrainAsync().ConfigureAwait(false);
            services.Isolated.SaveDropped(gone);
            await replica.ChangeTablesAsync(tables => tables.Without(gone)).ConfigureAwait(false);
        }

        services.Layouts.Prune(services.Tables);
        replica.PruneWriteCounts(services.Tables.IsGone);
        delivery.Prune();
        await services.Gossip.PersistAsync().ConfigureAwait(false);
        await services.Guard.PersistAsync().ConfigureAwait(false);
        await services.Isolated.PersistAsync().ConfigureAwait(false);

        // Store the known retries, so that their earlier attempts are still rejected after a restart.
        if (services.Local.Attempts.TakeUnsaved() is { } retries)
        {
            await replica.StoreMetadataAsync(MetadataKeys.Retries, retries).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Tells the witnesses, the members that would detect a rollback of this node's folder, how far its replica has
    /// written.
    /// </summary>
    private void NotifyWitnesses()
    {
        if (services.Tables.Leaderless.Count == 0)
        {
            return;
        }

        var isFirstPass = !_jobs.ContainsKey("first greeting");
        if (!_hasGreetedWitnesses)
        {
            StartJobIfIdle(
                "first greeting",
                async stop =>
                {
                    await services.Witnesses.GreetAsync(stop).ConfigureAwait(false);
                    _hasGreetedWitnesses = true;
                }
            );
        }

        // In the first pass, the greeting already contacts all of them.
        foreach (var node in isFirstPass ? [] : services.Witnesses.OutdatedWitnesses)
        {
            StartJobIfIdle($"mark {node}", token => services.Witnesses.ExchangeMarksAsync(node, token));
        }
    }

    /// <summary>Fills the index of rows with several versions, for the tables that keep concurrent versions.</summary>
    private async Task IndexConflictsAsync(CancellationToken stop)
    {
        foreach (
            var table in services.Tables.Leaderless.Where(table => table.Definition.Conflicts.KeepsConcurrentVersions())
        )
        {
            var replica = await services.Local.OpenAsync(table.Created).ConfigureAwait(false);
            foreach (var partition in Partitions.Of(table))
            {
                replica.Conflicts.Fill(replica, partition, stop);
            }
        }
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
            await sweep.RunAsync(stop).ConfigureAwait(false);
            Volatile.Write(ref _sweptAt, services.Time.GetTimestamp());
        }
    }

    /// <summary>Starts a job, unless the previous one of that name is still running.</summary>
    private void StartJobIfIdle(string name, Func<CancellationToken, Task> job)
    {
        if (!_jobs.TryGetValue(name, out var before) || before.IsCompleted)
        {
            // A job that fails is due again in the next iteration.
            _jobs[name] = BackgroundTasks.QueueJobAsync($"leaderless {name}", () => job(_stopping.Token));
        }
    }
}
