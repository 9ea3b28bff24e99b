using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A site's leader runs these loops. One brings the site's identity, its links and its failovers in line with what
/// is stored. Three others clean up: they remove old lost versions, expire rows whose lease no site will end (orphans),
/// and forget tombstones that all sites have. The last one counts the tombstones.
/// </summary>
/// <param name="stop">Cancelled before this is disposed.</param>
internal sealed class SiteLeader(
    LocalSite local,
    SiteIdentity identity,
    SpareOrigin origin,
    SiteLinks links,
    FailoverDriver failovers,
    SiteFitness fitness,
    SiteWarnings warnings,
    TimeSpan backlogLimit,
    ILogger log,
    CancellationToken stop
) : IDisposable
{
    // Two intervals scale with the backlog limit: the time for which history is kept for a site that has not confirmed
    // it. The default of a week gives a sweep every hour, and a comparison every six hours. A limit of one day gives
    // about 9 and 51 minutes. A longer limit than the default changes nothing.
    private const int SweepsPerBacklogLimit = 7 * 24;
    private const int ComparisonsPerBacklogLimit = 7 * 4;

    private const int SecondsPerHour = 3600;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The poll interval while writes wait for the other sites after a start, or for the migration.</summary>
    private static readonly TimeSpan _startPollInterval = TimeSpan.FromMilliseconds(25);

    private readonly HomeManager _homes = new(local, links.StateOf);
    private readonly SemaphoreSlim _wake = new(0);

    /// <summary>The count of the latest term in which this node has led.</summary>
    private volatile TombstoneCount? _tombstoneCount;

    /// <inheritdoc cref="TombstoneCount.Value"/>
    public long? Tombstones => _tombstoneCount?.Value;

    private TimeSpan TombstoneSweepInterval =>
        TimeSpan.FromSeconds(Math.Clamp(backlogLimit.TotalSeconds / SweepsPerBacklogLimit, min: 1, SecondsPerHour));

    public static TimeSpan ComparisonPeriodFor(TimeSpan backlogLimit) =>
        TimeSpan.FromSeconds(
            Math.Clamp(backlogLimit.TotalSeconds / ComparisonsPerBacklogLimit, min: 10, 6 * SecondsPerHour)
        );

    /// <summary>Serves one term: runs the loops until the leadership ends, and then stops the links.</summary>
    public async Task LeadAsync(CancellationToken leadershipEnded)
    {
        var leading = local with { LeaderSince = local.Store.Applied.Revision };
        var lostVersions = new LostVersionRetention(leading.Consensus, leading.Store, leading.Time)
        {
            IsDiskLow = leading.IsDiskLow,
        };
        var tombstones = new SharedTombstones(leading, links.CaughtUpHeadOf);
        var count = _tombstoneCount = new TombstoneCount(leading.Store);
        var orphans = new OrphanedRows(leading, log);
        await Task.WhenAll(
            RepeatAsync(
                () => WaitForWakeAsync(leadershipEnded),
                () => ReconcileAsync(leading, leadershipEnded),
                leadershipEnded
            ),
            Every(_pollInterval, () => lostVersions.RunAsync(leadershipEnded).AsTask()),
            Every(_pollInterval, () => orphans.SweepAsync(leadershipEnded)),
            Every(
                TombstoneSweepInterval,
                () => links.IsEmpty ? Task.CompletedTask : tombstones.SweepAsync(leadershipEnded)
            ),
            Every(
                _pollInterval,
                () =>
                {
                    count.Step();
                    return Task.CompletedTask;
                }
            )
        );
        await links.StopAllAsync();

        Task Every(TimeSpan interval, Func<Task> act) =>
            RepeatAsync(() => Task.Delay(interval, local.Time, leadershipEnded), act, leadershipEnded);
    }

    /// <inheritdoc cref="SiteService.Wake"/>
    public void Wake()
    {
        // One pending wake-up is enough. After the stop the semaphore may be disposed.
        if (_wake.CurrentCount == 0 && !stop.IsCancellationRequested)
        {
            _wake.Release();
        }
    }

    public void Dispose() => _wake.Dispose();

    private async Task ReconcileAsync(LocalSite leading, CancellationToken leadershipEnded)
    {
        // The cluster takes no write before its leader has raised the state version to the floor.
        if (leading.Consensus.StateVersion < EntryFormats.Floor)
        {
            return;
        }

        // A new or restored site gets its id.
        await identity.EnsureAsync(leadershipEnded);

        // The first leader after a restart of all nodes switches to a spare origin (a temporary writer id), in case the
        // disks were rolled back.
        await origin.AcquireAsync(leadershipEnded);

        // This must follow the choice of the origin: a write of the site's own row counts as evidence of that choice.
        await identity.MigrateAsync(leadershipEnded);
        await ReconcileLinksAsync(leading, leadershipEnded);

        // After a restore or a restart, this site blocks writes to the rows whose home it is, because other sites may
        // have newer versions. Once the links have caught up, that block is lifted, and the spare origin is released.
        await _homes.UnblockAndTakeOverAsync(leadershipEnded);
        await origin.ReleaseAsync(leadershipEnded);

        // Write once in each term. A restarted follower then sees that the cluster has kept running, and does not block
        // writes needlessly if it becomes the leader.
        await origin.ShowChoiceAsync(leadershipEnded);
        warnings.LogNew();
        await failovers.AdvanceAsync(leadershipEnded);
        await fitness.PublishAsync(leadershipEnded);
    }

    private async Task ReconcileLinksAsync(LocalSite leading, CancellationToken leadershipEnded)
    {
        string[] sites;
        ulong? ownId;
        using (var rows = leading.Store.Read())
        {
            sites = [.. SiteRow.ReadAll(rows).Others.Select(static site => site.Name)];
            ownId = OwnSite.Read(rows)?.Id;
        }

        await links.StopObsoleteAsync(ownId, sites);

        links.StartMissing(sites, leading, leadershipEnded);
    }

    /// <summary>Waits for <see cref="Wake"/>, but at most one poll interval.</summary>
    private async Task WaitForWakeAsync(CancellationToken leadershipEnded)
    {
        var interval = origin.IsWaitingForSites || !identity.IsMigrated ? _startPollInterval : _pollInterval;
        using var limit = new TimeLimit(interval, local.Time, leadershipEnded);
        await _wake.WaitAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The timeout is no error, but the end of the leadership must keep the loop from running once more.
        leadershipEnded.ThrowIfCancellationRequested();
    }

    /// <summary>Runs <see cref="LoopAsync"/> in the background, and restarts it after an unexpected error.</summary>
    private Task RepeatAsync(Func<Task> pause, Func<Task> act, CancellationToken leadershipEnded) =>
        BackgroundTasks.RunAsync(
            "site upkeep",
            OnFailure.Restart,
            _ => LoopAsync(pause, act, leadershipEnded),
            leadershipEnded
        );

    private async Task LoopAsync(Func<Task> pause, Func<Task> act, CancellationToken leadershipEnded)
    {
        while (!leadershipEnded.IsCancellationRequested)
        {
            try
            {
                await pause();
                await act();
            }
            catch (Exception ended) when (ended is LinkException or OperationCanceledException)
            {
                // The leadership is ending, or a proposal has failed, which LocalSite reports as a LinkException. The
                // next iteration, or the next leader, tries again.
            }
            catch (StorageException failed) when (!local.Consensus.TryContain(failed))
            {
                // A node whose row store has failed must exit.
                local.Consensus.Fail(failed);
                return;
            }
        }
    }
}
