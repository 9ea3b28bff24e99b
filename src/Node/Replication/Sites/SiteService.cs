using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>The status of another site, as the leader knows it.</summary>
/// <param name="Row">Its row.</param>
/// <param name="Link">The replication from that site to this one.</param>
/// <param name="Backlog">What that site has yet to confirm of this one's changes.</param>
/// <param name="Tables">The tables that are shared with it.</param>
/// <param name="Rejected">Those of them that it does not share.</param>
internal sealed record SiteStatus(
    SiteRow Row,
    LinkState Link,
    SiteBacklog Backlog,
    IReadOnlyList<string> Tables,
    IReadOnlyList<string> Rejected
);

/// <summary>
/// The service behind shared tables. On the leader it maintains this site's identity, runs a <see cref="SiteLink"/> to
/// each other site, and runs the cleanup jobs for tombstones, lost versions and orphaned rows. In a cluster that shares
/// nothing, it only polls.
/// </summary>
internal sealed class SiteService : IAsyncDisposable
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    private readonly LocalSite _local;
    private readonly NodeOptions _options;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();
    private readonly SemaphoreSlim _wake = new(0);
    private readonly TaskCompletionSource _identityAssigned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<string, (SiteLink Link, CancellationTokenSource Stop, Task Run)> _links = new(
        StringComparer.Ordinal
    );
    private readonly ConcurrentDictionary<string, long> _requestedRounds = new(StringComparer.Ordinal);
    private readonly HomeManager _homes;
    private readonly SpareOrigin _origin;
    private readonly Task _run;
    private ulong? _id;
    private long _leaderSince;

    /// <param name="local">This cluster.</param>
    /// <param name="options">The node's options.</param>
    /// <param name="log">Where the state of the links is reported.</param>
    public SiteService(LocalSite local, NodeOptions options, ILogger log)
    {
        _local = local with { AdvertisedBy = AdvertisedBy, LeaderSince = () => Volatile.Read(ref _leaderSince) };
        _options = options;
        _log = log;
        _origin = new SpareOrigin(local);
        Client = new SiteClient(options, local.Time);
        Warnings = new SiteWarnings(local, LinkOf, options.SiteBacklog, log);
        if (FindNewIdentity() is null)
        {
            _identityAssigned.SetResult();
        }

        _homes = new HomeManager(local, CaughtUpHeadOf);
        _run = WhileLeading.RunAsync("sites", local.Consensus, LeadAsync, local.Consensus.Fail, _stop.Token);
    }

    /// <summary>Sends requests to other sites.</summary>
    public SiteClient Client { get; }

    /// <summary>The risks that an operator should know of.</summary>
    public SiteWarnings Warnings { get; }

    /// <summary>The list of tables that this node last sent to each site.</summary>
    public TableLists SentTableLists { get; } = new();

    /// <summary>For how long history is kept for a site that has not confirmed it.</summary>
    public TimeSpan BacklogLimit => _options.SiteBacklog;

    /// <summary>
    /// Whether this site may stamp writes. False until a restored site has its new id, and a cluster that has just
    /// started has its spare origin (see <c>SpareOrigin</c>). A write under the old origin would count as replacing
    /// that origin's earlier writes, including those that this site has lost and no client here has read.
    /// </summary>
    public bool HasIdentity => _identityAssigned.Task.IsCompleted && _origin.IsSafe();

    /// <summary>Whether this node is the leader, and so runs the links.</summary>
    public bool IsLeader => _local.Consensus.LedTerm != 0;

    /// <summary>Waits for <see cref="HasIdentity"/>.</summary>
    /// <returns>False when it was cancelled first.</returns>
    public async Task<bool> WaitForIdentityAsync(CancellationToken cancellation)
    {
        if (!HasIdentity)
        {
            Wake();
            await Task.WhenAll(_identityAssigned.Task, _origin.Decided)
                .WaitAsync(cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasIdentity;
    }

    /// <summary>Makes the leader check its identity and its links now, instead of at the next poll.</summary>
    public void Wake()
    {
        if (_wake.CurrentCount == 0 && !_stop.IsCancellationRequested)
        {
            _wake.Release();
        }
    }

    /// <summary>Starts a new comparison of the rows of this site and another one.</summary>
    /// <returns>False when there is no such site.</returns>
    public bool RequestComparison(IRowReader rows, string name)
    {
        if (GetStatuses(rows).Find(site => site.Row.Name == name) is not { } known)
        {
            return false;
        }

        _requestedRounds[name] = Math.Max(known.Row.Round, known.Link.RemoteRound) + 1;
        return true;
    }

    /// <summary>The state of the link to a site; null when this node runs none.</summary>
    public LinkState? LinkOf(string site) => _links.TryGetValue(site, out var link) ? link.Link.State : null;

    /// <summary>Reports the status of the other sites.</summary>
    public List<SiteStatus> GetStatuses(IRowReader rows)
    {
        var sites = SiteRow.ReadAll(rows).Others;
        var found = new List<SiteStatus>();
        var tables = sites.IsEmpty ? [] : SitePageBuilder.SharedTables(rows, _local.Definitions).ToList();
        foreach (var site in sites)
        {
            var state = _links.TryGetValue(site.Name, out var link)
                ? link.Link.State
                : new LinkState(
                    new LinkException(LinkReason.Starting, "it was not contacted yet"),
                    _local.Time.GetTimestamp()
                );
            var shared = tables.FindAll(table => table.Definition.Sites.Contains(site.Name));
            var withRound = site with { Round = Math.Max(site.Round, _requestedRounds.GetValueOrDefault(site.Name)) };
            found.Add(
                new SiteStatus(
                    withRound,
                    state,
                    SiteBacklog.Of(rows, shared, state.Confirmed ?? site.Confirmed, _local.Now),
                    shared.ConvertAll(static table => table.Name),
                    state.FindRejected(shared)
                )
            );
        }

        return found;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _run;
        Client.Dispose();
        _wake.Dispose();
        _stop.Dispose();
    }

    // Runs four loops for as long as this node leads: the links, and the cleanup of lost versions, orphaned rows and
    // tombstones.
    private async Task LeadAsync(long term, CancellationToken leadershipEnded)
    {
        var lostVersions = new LostVersionRetention(_local.Consensus, _local.Store, _local.Time)
        {
            IsDiskLow = _local.IsDiskLow,
        };
        var tombstones = new SharedTombstones(_local, CaughtUpHeadOf);
        var orphans = new OrphanedRows(_local, _log);
        Volatile.Write(ref _leaderSince, _local.Store.Applied.Revision);
        // A week has 7 * 24 hours, so the default backlog limit of a week gives one sweep an hour. A shorter limit
        // sweeps more often.
        var sweepInterval = TimeSpan.FromSeconds(Math.Clamp(_options.SiteBacklog.TotalSeconds / (7 * 24), 1, 3600));
        await Task.WhenAll(
            RepeatAsync(
                () => WaitForWakeAsync(leadershipEnded),
                () => ReconcileAsync(leadershipEnded),
                leadershipEnded
            ),
            RepeatAsync(
                () => Task.Delay(_pollInterval, _local.Time, leadershipEnded),
                () => lostVersions.RunAsync(leadershipEnded).AsTask(),
                leadershipEnded
            ),
            RepeatAsync(
                () => Task.Delay(_pollInterval, _local.Time, leadershipEnded),
                () => orphans.SweepAsync(leadershipEnded),
                leadershipEnded
            ),
            RepeatAsync(
                () => Task.Delay(sweepInterval, _local.Time, leadershipEnded),
                () => _links.IsEmpty ? Task.CompletedTask : tombstones.SweepAsync(leadershipEnded),
                leadershipEnded
            )
        );
        await StopLinksAsync(_links.Keys);
    }

    private async Task WaitForWakeAsync(CancellationToken leadershipEnded)
    {
        using var limit = new TimeLimit(_pollInterval, _local.Time, leadershipEnded);
        await _wake.WaitAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        leadershipEnded.ThrowIfCancellationRequested();
    }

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
                // The leadership is ending, or a write failed. The current or next leader tries again.
            }
            catch (StorageException failed)
            {
                _local.Consensus.Fail(failed);
                return;
            }
        }
    }

    // Brings the running state in line with the stored one: this site's id and origin, its page format, one link for
    // each site, and the blocks on writes that end once the links have caught up.
    private async Task ReconcileAsync(CancellationToken leadershipEnded)
    {
        await EnsureIdentityAsync(leadershipEnded);
        await _origin.AcquireAsync(leadershipEnded);
        string[] configured;
        var previousId = _id;
        using (var rows = _local.Store.Read())
        {
            configured = [.. SiteRow.ReadAll(rows).Others.Select(static site => site.Name)];
            _id = OwnSite.Read(rows)?.Id;
        }

        // If this site's id has changed, restart all links: their state says nothing about what it lacks now.
        await StopLinksAsync(_id == previousId ? _links.Keys.Except(configured) : _links.Keys);
        if (configured.Length > 0 && FindNewFormat() is { } formatUpdate)
        {
            _ = await _local.ProposeAsync(formatUpdate, leadershipEnded);
        }

        foreach (var site in configured.Where(site => !_links.ContainsKey(site)))
        {
            var link = new SiteLink(site, _local, Client, _log)
            {
                // A week has 7 * 4 periods of six hours, so the default backlog limit of a week gives a comparison
                // every six hours. A shorter limit compares more often.
                ComparisonPeriod = TimeSpan.FromSeconds(
                    Math.Clamp(_options.SiteBacklog.TotalSeconds / (7 * 4), 10, 6 * 3600)
                ),
                RequestedRound = () => _requestedRounds.GetValueOrDefault(site),
            };
            var stop = CancellationTokenSource.CreateLinkedTokenSource(leadershipEnded);
            var running = BackgroundTasks.RunAsync(
                "site link",
                OnFailure.Restart,
                token => Task.Run(() => link.RunAsync(token), token),
                stop.Token
            );
            _links[site] = (link, stop, running);
        }

        await _homes.UpdateAsync(leadershipEnded);
        await _origin.ReleaseAsync(CaughtUpHeadOf, leadershipEnded);
        Warnings.LogNew();
    }

    private PageHead? CaughtUpHeadOf(string site) => LinkOf(site)?.CaughtUpHead;

    private ImmutableArray<ToldTable>? AdvertisedBy(string site) =>
        _links.TryGetValue(site, out var link) && link.Link.State is { LastResponseAt: not null } state
            ? state.AdvertisedTables
            : null;

    private async Task EnsureIdentityAsync(CancellationToken leadershipEnded)
    {
        try
        {
            if (FindNewIdentity() is { } identityUpdate)
            {
                await HomeManager.BlockWritesAsync(_local, leadershipEnded);
                _ = await _local.ProposeAsync(identityUpdate, leadershipEnded);
            }
        }
        catch (LinkException fault) when (fault.Reason == LinkReason.Version)
        {
            // Old nodes are still there, so no table is shared, and writes needn't wait for a name.
        }

        _ = _identityAssigned.TrySetResult();
    }

    /// <summary>The transaction that gives a new or restored site its id; null if none is needed.</summary>
    private Transaction? FindNewIdentity()
    {
        using var rows = _local.Store.Read();
        var self = OwnSite.Read(rows);
        if ((self?.Name ?? _options.Site) is not { } name || self?.Cluster == _options.ClusterId)
        {
            return null;
        }

        // A restored cluster (one that already has a name) may be a copy for a test, which must not touch the live
        // sites. So its links are suspended.
        var identityUpdate = WithFormat(OwnSite.For(name, _options.ClusterId, self)).ToReplace(rows);
        var suspensions = SiteRow
            .ReadAll(rows)
            .Others.Where(_ => self is not null)
            .Select(static site => (site with { IsSuspended = true }).ToPut());
        return identityUpdate with { Then = [.. identityUpdate.Then, .. suspensions] };
    }

    /// <summary>
    /// The transaction that records which page format this site accepts; null if its row is up to date.
    /// </summary>
    private Transaction? FindNewFormat()
    {
        using var rows = _local.Store.Read();
        if (OwnSite.Read(rows) is not { } self)
        {
            return null;
        }

        var configured = WithFormat(self);
        return configured == self ? null : configured.ToReplace(rows);
    }

    private OwnSite WithFormat(OwnSite self) =>
        IsLeader ? self with { Format = PageFormats.OfNode(_local.Consensus.StateVersion) } : self;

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
}
