using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// The service behind shared tables. On the leader it maintains this site's identity, runs a <see cref="SiteLink"/> to
/// each other site, and runs the cleanup jobs for tombstones, lost versions and orphaned rows. In a cluster that shares
/// nothing, it only polls.
/// </summary>
/// <remarks>
/// This file has what the API calls. <c>SiteService.Leader.cs</c> has the leader's loops, and
/// <c>SiteService.Identity.cs</c> keeps this site's id and page format up to date.
/// </remarks>
internal sealed partial class SiteService : IAsyncDisposable
{
    private readonly LocalSite _local;
    private readonly NodeOptions _options;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();
    private readonly SemaphoreSlim _wake = new(0);
    private readonly ConcurrentDictionary<string, (SiteLink Link, CancellationTokenSource Stop, Task Run)> _links = new(
        StringComparer.Ordinal
    );

    /// <summary>For each site, the number (round) of the last comparison that an operator has requested.</summary>
    private readonly ConcurrentDictionary<string, long> _requestedRounds = new(StringComparer.Ordinal);

    private readonly HomeManager _homes;
    private readonly SpareOrigin _origin;
    private readonly Task _run;

    /// <param name="local">This cluster.</param>
    /// <param name="options">The node's options.</param>
    /// <param name="log">Where the state of the links is reported.</param>
    public SiteService(LocalSite local, NodeOptions options, ILogger log)
    {
        // The links get from _local what only this service knows.
        _local = local with
        {
            AdvertisedBy = AdvertisedBy,
            LeaderSince = () => Volatile.Read(ref _leaderSince),
        };
        _options = options;
        _log = log;
        _origin = new SpareOrigin(local);
        Client = new SiteClient(options, local.Time);
        Warnings = new SiteWarnings(local, LinkOf, options.SiteBacklog, log);

        // Writes of shared rows wait for _identityAssigned. A site that needs no new id can let them through at once.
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

    /// <summary>Whether this node is the leader, and so runs the links.</summary>
    public bool IsLeader => _local.Consensus.LedTerm != 0;

    /// <summary>Makes the leader check its identity and its links now, instead of at the next poll.</summary>
    public void Wake()
    {
        // One pending wake-up is enough. After the stop the semaphore may be disposed.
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

        // The link starts a comparison when it sees a round that neither site has started yet.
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
            var state = LinkOf(site.Name) ?? LinkState.NotContacted(_local.Time);
            var shared = tables.FindAll(table => table.Definition.Sites.Contains(site.Name));
            // A requested comparison shows as started at once, before the link has stored its round.
            var withRound = site with
            {
                Round = Math.Max(site.Round, _requestedRounds.GetValueOrDefault(site.Name)),
            };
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

    /// <summary>The head of the last page that reached a site's newest revision; null for none.</summary>
    private PageHead? CaughtUpHeadOf(string site) => LinkOf(site)?.CaughtUpHead;

    /// <summary>
    /// The tables that a site last advertised as shared with this one; null before its first response.
    /// </summary>
    private ImmutableArray<AdvertisedTable>? AdvertisedBy(string site) =>
        _links.TryGetValue(site, out var link) && link.Link.State is { LastResponseAt: not null } state
            ? state.AdvertisedTables
            : null;
}
