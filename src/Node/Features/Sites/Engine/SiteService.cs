using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The service behind shared tables, as requests use it on every node. While this node leads, its
/// <see cref="SiteLeader"/> does the work. In a cluster that shares nothing, that only polls.
/// </summary>
internal sealed class SiteService : IAsyncDisposable
{
    /// <summary>
    /// How long <see cref="GetClaimAsync"/> waits for <see cref="HasIdentity"/>. It is short, because a follower of an
    /// idle cluster may wait in vain: it learns of the chosen origin only from the next write.
    /// </summary>
    private static readonly TimeSpan _maxWaitForClaim = TimeSpan.FromSeconds(1.5);

    private readonly BackgroundLoops _loops = new();
    private readonly LocalSite _local;
    private readonly SiteIdentity _identity;
    private readonly SpareOrigin _origin;
    private readonly SiteLinks _links;
    private readonly FailoverDriver _failovers;
    private readonly SiteFitness _fitness;
    private readonly SiteLeader _leader;

    public SiteService(LocalSite local, NodeOptions options, Func<IRowReader, Transaction?> findMigration, ILogger log)
    {
        BacklogLimit = options.SiteBacklog;
        Client = new SiteClient(options, local.Time);
        Offers = new HandoverOffers(local);
        _links = new SiteLinks(Client, SiteLeader.ComparisonPeriodFor(BacklogLimit), log);
        _local = local with { AdvertisedBy = _links.AdvertisedBy, Wake = Wake };
        _origin = new SpareOrigin(local, LinkOf);
        Claims = new SiteClaims(local, Client, _loops.Token);
        Warnings = new SiteWarnings(local, LinkOf, BacklogLimit, log) { HasCopy = Claims.HasRejectedCopyOf };
        _identity = new SiteIdentity(local, options, findMigration);
        _failovers = new FailoverDriver(_local, LinkOf, log);
        _fitness = new SiteFitness(_local, LinkOf);
        _leader = new SiteLeader(
            _local,
            _identity,
            _origin,
            _links,
            _failovers,
            _fitness,
            Warnings,
            BacklogLimit,
            log,
            _loops.Token
        );
        _loops.StartWhileLeading(
            "sites",
            local.Consensus,
            (_, leadershipEnded) => _leader.LeadAsync(leadershipEnded),
            local.Consensus.Fail
        );
        BackgroundTasks.StartJob("first leader of a site", () => _origin.FindLiveLeaderAsync(_loops.Token));
    }

    public SiteClient Client { get; }

    public HandoverOffers Offers { get; }

    /// <summary>Tells other sites from copies of their disks.</summary>
    public SiteClaims Claims { get; }

    /// <summary>The risks that an operator should know of.</summary>
    public SiteWarnings Warnings { get; }

    /// <summary>
    /// The list of tables that this node last sent to each site, so that the next page needs only the differences.
    /// </summary>
    public TableLists SentTableLists { get; } = new();

    /// <summary>For how long history is kept for a site that has not confirmed it.</summary>
    public TimeSpan BacklogLimit { get; }

    /// <summary>The tombstones of all shared tables; null until this leader has counted them.</summary>
    public long? Tombstones => _leader.Tombstones;

    /// <summary>Whether this node is the leader, and so runs the links.</summary>
    public bool IsLeader => _local.Consensus.LedTerm != 0;

    /// <summary>
    /// Whether clients may write, because this site knows under which writer id to do so. Other sites take a write to
    /// replace all earlier writes of its row by the same writer id (origin). So a site that may have lost writes needs
    /// another origin first. After a restore that is its new id. After a restart of all nodes, whose disks may have
    /// been rolled back, it is a temporary <see cref="SpareOrigin"/>. After an upgrade, the site must be migrated too.
    /// </summary>
    public bool HasIdentity => HasOrigin && _identity.IsMigrated;

    /// <summary>Whether this node leads, and has yet to store the current format and merge rules.</summary>
    public bool IsMigrating => IsLeader && !_identity.IsMigrated;

    private bool HasOrigin => _identity.Assigned.IsCompleted && _origin.IsSafe();

    /// <summary>
    /// Whether this node may forward writes to another site. Until a leader has written, a copy of this site's disks
    /// has the same claim as the site itself.
    /// </summary>
    public bool MayForward =>
        HasOrigin
        || (_local.Consensus.Leadership is { Leader: not null } led && led.Term == _local.Store.Timelines.Last.Term);

    /// <summary>Waits for <see cref="HasIdentity"/>.</summary>
    /// <returns>False when it was cancelled first.</returns>
    public async Task<bool> WaitForIdentityAsync(CancellationToken cancellation)
    {
        if (!HasIdentity)
        {
            // Make the leader check the identity now, instead of at its next poll.
            Wake();

            await WaitForLeaderAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasIdentity;
    }

    private async Task WaitForLeaderAsync(CancellationToken cancellation)
    {
        await Task.WhenAll(_identity.Assigned, _origin.WritesMayPass).WaitAsync(cancellation);
        for (var seen = _local.Store.Applied.Revision; IsMigrating; seen = _local.Store.Applied.Revision)
        {
            await _local.Consensus.WaitForRevisionAsync(seen + 1, cancellation);
        }
    }

    /// <summary>
    /// This site's newest position (its claim), to send with a write that is forwarded to another site. The receiver
    /// uses it to tell this cluster from one that runs on a copy of its disks (<see cref="SiteClaims"/>). Just after a
    /// start, both have the same position. They differ once the leader has written its choice of an origin, so this
    /// waits briefly for that.
    /// </summary>
    public async ValueTask<TimelinePosition> GetClaimAsync(CancellationToken cancellation)
    {
        if (!HasOrigin)
        {
            using var limit = new TimeLimit(_maxWaitForClaim, _local.Time, cancellation);
            _ = await WaitForIdentityAsync(limit.Token);
        }

        return _local.Position;
    }

    /// <inheritdoc cref="RestartEvidence.LiveRunOf"/>
    public ulong? ReadLiveRun() => _origin.ReadLiveRun();

    /// <summary>Makes the leader check its identity and its links now, instead of at the next poll.</summary>
    public void Wake() => _leader.Wake();

    /// <inheritdoc cref="HomeManager.UnblockAllAsync"/>
    public Task ResumeAsync(CancellationToken stop) => HomeManager.UnblockAllAsync(_local, stop);

    /// <summary>Starts a new comparison of the rows of this site and another one.</summary>
    /// <returns>False when there is no such site.</returns>
    public bool RequestComparison(IRowReader rows, string name)
    {
        if (GetStatuses(rows).Find(site => site.Row.Name == name) is not { } known)
        {
            return false;
        }

        // Comparisons are numbered. Round is the last that this site has started, and RemoteRound the other site's.
        _links.RequestRound(name, Math.Max(known.Row.Round, known.Link.RemoteRound) + 1);
        return true;
    }

    /// <summary>The state of the link to a site; null when this node runs none.</summary>
    public LinkState? LinkOf(string site) => _links.StateOf(site);

    /// <summary>Why clients should avoid this site; null if it is fit. Only the leader knows.</summary>
    public string? WhyUnfit(IRowReader rows) => _fitness.WhyUnfit(rows);

    public List<FailoverStatus> GetFailovers(IRowReader rows) => _failovers.GetStatuses(rows);

    public List<SiteStatus> GetStatuses(IRowReader rows)
    {
        var sites = SiteRow.ReadAll(rows).Others;
        var found = new List<SiteStatus>();
        var tables = sites.IsEmpty ? [] : _local.Definitions.Shared(rows).ToList();
        foreach (var site in sites)
        {
            var state = LinkOf(site.Name) ?? LinkState.NotContacted(_local.Time);
            var shared = tables.FindAll(table => table.Definition.Sites.Contains(site.Name));
            // A requested comparison shows as started at once, before the link has stored its round.
            var withRound = site with
            {
                Round = Math.Max(site.Round, _links.RequestedRoundOf(site.Name)),
            };
            // The revision of this site up to which the other has the changes. What the link last received is newer
            // than the stored value, but is null before the first response.
            var confirmed = state.Confirmed ?? site.Confirmed;
            found.Add(
                new SiteStatus(
                    withRound,
                    state,
                    SiteBacklog.Of(rows, shared, confirmed, _local.Now),
                    shared.ConvertAll(static table => table.Name),
                    // The tables whose definition that site has received, but which it does not share in return.
                    state.FindRejected(shared)
                )
            );
        }

        return found;
    }

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();
        Client.Dispose();
        _leader.Dispose();
    }
}
