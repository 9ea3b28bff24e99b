using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The links that this node runs: one for each other site while it leads, and none otherwise. Only
/// <see cref="SiteLeader"/> starts and stops them, one at a time. Any thread may ask what they know.
/// </summary>
/// <param name="comparisonPeriod">How often each link compares the other site's rows with the local ones.</param>
internal sealed class SiteLinks(SiteClient client, TimeSpan comparisonPeriod, ILogger log)
{
    private readonly ConcurrentDictionary<string, Running> _running = new(StringComparer.Ordinal);

    // For each site, the number (round) of the last comparison that an operator has requested. It outlasts the link.
    private readonly ConcurrentDictionary<string, long> _requestedRounds = new(StringComparer.Ordinal);

    // The id that this site had when the running links started.
    private ulong? _ownId;

    public bool IsEmpty => _running.IsEmpty;

    /// <summary>Null when this node runs no link to the site.</summary>
    public LinkState? StateOf(string site) => _running.TryGetValue(site, out var running) ? running.Link.State : null;

    /// <summary>
    /// The head of the last page that reached a site's newest revision; null for none. All that the site had written by
    /// then is here.
    /// </summary>
    public PageHead? CaughtUpHeadOf(string site) => StateOf(site)?.CaughtUpHead;

    /// <inheritdoc cref="LocalSite.AdvertisedBy"/>
    public ImmutableArray<AdvertisedTable>? AdvertisedBy(string site) =>
        StateOf(site) is { LastResponseAt: not null } state ? state.AdvertisedTables : null;

    public long RequestedRoundOf(string site) => _requestedRounds.GetValueOrDefault(site);

    /// <summary>The link starts a comparison when it finds a higher round here than that of its last one.</summary>
    public void RequestRound(string site, long round) => _requestedRounds[site] = round;

    /// <summary>
    /// Stops the links to sites that were removed. A new <paramref name="ownId"/> stops all: it means that this site
    /// has lost writes, so what its links remember as applied is void.
    /// </summary>
    public ValueTask StopObsoleteAsync(ulong? ownId, string[] sites)
    {
        var hasSameId = ownId == _ownId;
        _ownId = ownId;
        return hasSameId ? StopAsync(_running.Keys.Except(sites)) : StopAllAsync();
    }

    public ValueTask StopAllAsync() => StopAsync(_running.Keys);

    public void StartMissing(string[] sites, LocalSite local, CancellationToken leadershipEnded)
    {
        foreach (var site in sites.Where(site => !_running.ContainsKey(site)))
        {
            var isOnlyLink = _running.TryAdd(site, Start(site, local, leadershipEnded));
            Expect.That(isOnlyLink, "a site has one link");
        }
    }

    private Running Start(string site, LocalSite local, CancellationToken leadershipEnded)
    {
        var schedule = new ComparisonSchedule(comparisonPeriod, () => RequestedRoundOf(site));
        var link = new SiteLink(site, local, client, schedule, log);
        var stop = CancellationTokenSource.CreateLinkedTokenSource(leadershipEnded);

        // Task.Run keeps the link's first steps from delaying the loop that starts it.
        var run = BackgroundTasks.RunAsync(
            "site link",
            OnFailure.Restart,
            token => Task.Run(() => link.RunAsync(token), token),
            stop.Token
        );
        return new Running(link, stop, run);
    }

    private async ValueTask StopAsync(IEnumerable<string> sites)
    {
        foreach (var site in sites.ToList())
        {
            if (_running.TryRemove(site, out var running))
            {
                await running.Stop.CancelAsync();
                await running.Run;
                running.Stop.Dispose();
            }
        }
    }

    private sealed record Running(SiteLink Link, CancellationTokenSource Stop, Task Run);
}
