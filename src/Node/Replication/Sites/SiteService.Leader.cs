using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// The loops that run while this node leads: one manages the links, and three clean up. <c>_local</c> is this cluster,
/// and <c>_links</c> has the running links by the name of their site. <c>_identity</c> gives a new or restored site its
/// id, <c>_origin</c> chooses the writer id after a restart, and <c>_homes</c> unblocks the rows that only this site
/// may write. <c>CaughtUpHeadOf</c> returns another site's state as of the last time that all its changes had arrived
/// here; null if they never have.
/// </content>
internal sealed partial class SiteService
{
    // Two intervals scale with the backlog limit: the time for which history is kept for a site that has not confirmed
    // it. The default of a week gives a sweep every hour, and a comparison every six hours. A limit of one day gives
    // about 9 and 51 minutes. A longer limit than the default changes nothing.
    private const int SweepsPerBacklogLimit = 7 * 24;
    private const int ComparisonsPerBacklogLimit = 7 * 4;

    private const int SecondsPerHour = 3600;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The poll interval while writes wait for the other sites after a start.</summary>
    private static readonly TimeSpan _startPollInterval = TimeSpan.FromMilliseconds(25);

    /// <summary>This site's id when the links were last checked.</summary>
    private ulong? _idOfLinks;

    /// <summary>
    /// The revision that this node had applied when it became the leader. Earlier leaders wrote all revisions up to it.
    /// </summary>
    private long _leaderSince;

    /// <summary>How often tombstones are swept.</summary>
    private TimeSpan TombstoneSweepInterval =>
        TimeSpan.FromSeconds(Math.Clamp(BacklogLimit.TotalSeconds / SweepsPerBacklogLimit, min: 1, SecondsPerHour));

    /// <summary>How often each link compares the other site's rows with the local ones.</summary>
    private TimeSpan ComparisonPeriod =>
        TimeSpan.FromSeconds(
            Math.Clamp(BacklogLimit.TotalSeconds / ComparisonsPerBacklogLimit, min: 10, 6 * SecondsPerHour)
        );

    /// <summary>
    /// Runs the four loops until the leadership ends, and then stops the links. The cleanup loops remove old lost
    /// versions, expire rows whose lease no site will end (orphans), and forget tombstones that all sites have.
    /// </summary>
    /// <param name="term">The Raft term. The caller passes it to every job of a leader; this one needs none.</param>
    /// <param name="leadershipEnded">Ends the loops.</param>
    private async Task LeadAsync(long term, CancellationToken leadershipEnded)
    {
        var lostVersions = new LostVersionRetention(_local.Consensus, _local.Store, _local.Time)
        {
            IsDiskLow = _local.IsDiskLow,
        };
        var tombstones = new SharedTombstones(_local, CaughtUpHeadOf);
        var orphans = new OrphanedRows(_local, _log);
        Volatile.Write(ref _leaderSince, _local.Store.Applied.Revision);
        var sweepInterval = TombstoneSweepInterval;
        await Task.WhenAll(
            RepeatAsync(
                () => WaitForWakeAsync(leadershipEnded),
                () => ReconcileAsync(leadershipEnded),
                leadershipEnded
            ),
            Every(_pollInterval, () => lostVersions.RunAsync(leadershipEnded).AsTask()),
            Every(_pollInterval, () => orphans.SweepAsync(leadershipEnded)),
            Every(sweepInterval, () => _links.IsEmpty ? Task.CompletedTask : tombstones.SweepAsync(leadershipEnded))
        );
        await StopLinksAsync(_links.Keys);

        Task Every(TimeSpan interval, Func<Task> act) =>
            RepeatAsync(() => Task.Delay(interval, _local.Time, leadershipEnded), act, leadershipEnded);
    }

    /// <summary>
    /// Brings what runs in line with what is stored: this site's identity, and one link for each site.
    /// </summary>
    private async Task ReconcileAsync(CancellationToken leadershipEnded)
    {
        // A new or restored site gets its id.
        await _identity.EnsureAsync(leadershipEnded);

        // The first leader after a restart of all nodes switches to a spare origin (a temporary writer id), in case the
        // disks were rolled back.
        await _origin.AcquireAsync(leadershipEnded);

        string[] configured;
        var previousId = _idOfLinks;
        using (var rows = _local.Store.Read())
        {
            configured = [.. SiteRow.ReadAll(rows).Others.Select(static site => site.Name)];
            _idOfLinks = OwnSite.Read(rows)?.Id;
        }

        // Stop the links to sites that were removed. A new id means that this site has lost writes, so what its links
        // remember as applied is void. Then all are stopped, and started again below.
        var hasSameId = _idOfLinks == previousId;
        await StopLinksAsync(hasSameId ? _links.Keys.Except(configured) : _links.Keys);

        // After an upgrade, store the newer page format that this site accepts. The links report it to the other sites.
        if (configured.Length > 0 && _identity.FindNewFormat() is { } formatUpdate)
        {
            _ = await _local.ProposeAsync(formatUpdate, leadershipEnded);
        }

        foreach (var site in configured.Where(site => !_links.ContainsKey(site)))
        {
            StartLink(site, leadershipEnded);
        }

        // After a restore or a rollback, this site blocks writes to the rows whose home it is, because other sites may
        // have newer versions. Once the links have caught up, that block is lifted, and the spare origin is released.
        await _homes.UnblockAndTakeOverAsync(leadershipEnded);
        await _origin.ReleaseAsync(leadershipEnded);

        // With --strict-homes, write once in each term. A restarted follower then sees that the cluster has kept
        // running, and does not block writes needlessly if it becomes the leader.
        await _origin.ShowChoiceAsync(leadershipEnded);
        Warnings.LogNew();
        await AdvanceFailoversAsync(leadershipEnded);
    }

    private void StartLink(string site, CancellationToken leadershipEnded)
    {
        var schedule = new ComparisonSchedule(ComparisonPeriod, () => _requestedRounds.GetValueOrDefault(site));
        var link = new SiteLink(site, _local, Client, schedule, _log);
        var stop = CancellationTokenSource.CreateLinkedTokenSource(leadershipEnded);

        // Task.Run keeps the link's first steps from delaying the loop that starts it.
        var running = BackgroundTasks.RunAsync(
            "site link",
            OnFailure.Restart,
            token => Task.Run(() => link.RunAsync(token), token),
            stop.Token
        );
        _links[site] = (link, stop, running);
    }

    private async ValueTask StopLinksAsync(IEnumerable<string> sites)
    {
        foreach (var site in sites.ToList())
        {
            if (_links.TryRemove(site, out var link))
            {
                await link.Stop.CancelAsync();
                await link.Run;
                link.Stop.Dispose();
            }
        }
    }

    /// <summary>Waits for <see cref="Wake"/>, but at most one poll interval.</summary>
    private async Task WaitForWakeAsync(CancellationToken leadershipEnded)
    {
        var interval = _origin.IsWaitingForSites ? _startPollInterval : _pollInterval;
        using var limit = new TimeLimit(interval, _local.Time, leadershipEnded);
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
            catch (StorageException failed)
            {
                // A node whose row store has failed must exit.
                _local.Consensus.Fail(failed);
                return;
            }
        }
    }
}
