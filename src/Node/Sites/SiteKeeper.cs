using System.Collections.Concurrent;
using System.Net.Http.Headers;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>Keeps the links to the other sites, on the node that leads. A cluster that shares nothing has none, and this does nothing but look.</summary>
internal sealed class SiteKeeper : IAsyncDisposable
{
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _proposal = TimeSpan.FromSeconds(5);

    private readonly IConsensus _consensus;
    private readonly IStateMachine _store;
    private readonly History _history;
    private readonly string? _stated;
    private readonly SiteTokens _tokens;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<string, (SiteLink Link, CancellationTokenSource Stop, Task Run)> _links = new(StringComparer.Ordinal);
    private readonly HttpClient _http;
    private readonly LostVersions _lost;
    private readonly Task _run;

    /// <param name="consensus">Tells who leads.</param>
    /// <param name="store">The rows.</param>
    /// <param name="history">The cluster's id.</param>
    /// <param name="stated">The name that the node's options give this site; null for none.</param>
    /// <param name="tokens">What other sites want to be shown.</param>
    /// <param name="http">Makes connections to other sites.</param>
    /// <param name="time">The clock.</param>
    public SiteKeeper(IConsensus consensus, IStateMachine store, History history, string? stated, SiteTokens tokens, HttpMessageHandler http, TimeProvider time)
    {
        (_consensus, _store, _history, _stated, _tokens, _time) = (consensus, store, history, stated, tokens, time);
        _http = new HttpClient(http) { Timeout = Timeout.InfiniteTimeSpan };
        _lost = new LostVersions(consensus, store, time);
        _run = RunAsync();
    }

    /// <summary>Sends a request to a site, with the token that it wants.</summary>
    /// <exception cref="LinkFault">The token can't be read.</exception>
    public Task<HttpResponseMessage> SendAsync(string site, HttpRequestMessage request, CancellationToken stop)
    {
        if (_tokens.Find(site) is { } token)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        }

        return _http.SendAsync(request, HttpCompletionOption.ResponseContentRead, stop);
    }

    /// <summary>The link to a site; null when this node has none.</summary>
    public SiteLink? Find(string site) => _links.TryGetValue(site, out var link) ? link.Link : null;

    /// <summary>All links of this node, by site.</summary>
    public IEnumerable<(string Site, SiteLink Link)> Links => _links.Select(static link => (link.Key, link.Value.Link));

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _run;
        _http.Dispose();
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        using var timer = new PeriodicTimer(_look, _time);
        try
        {
            while (await timer.WaitForNextTickAsync(_stop.Token))
            {
                await KeepAsync();
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The node stops.
        }
        finally
        {
            await EndAsync(_links.Keys);
        }
    }

    private async ValueTask KeepAsync()
    {
        if (_consensus.LedTerm == 0)
        {
            await EndAsync(_links.Keys);
            return;
        }

        string[] wanted;
        Operation? name = null;
        using (var rows = _store.Read())
        {
            var (own, others) = SiteRow.ReadAll(rows);
            wanted = [.. others.Select(static site => site.Name)];
            if ((own?.Name ?? _stated) is { } called && own?.Id != _history.ClusterId)
            {
                // New here, or restored: what a cluster of another id had written must not be taken for this one's.
                name = new OwnSite(called, _history.ClusterId).ToPut();
            }
        }

        if (name is not null)
        {
            using var limit = new CancellationTokenSource(_proposal, _time);
            _ = await _consensus.ProposeAsync(
                EntryCodec.EncodeTransactionOf(EntryFormats.OfLeaderless, Transaction.Of(name)), Durability.Quorum, limit.Token);
        }

        await EndAsync(_links.Keys.Except(wanted));
        foreach (var site in wanted.Where(site => !_links.ContainsKey(site)))
        {
            var link = new SiteLink(site, _consensus, _store, _http, () => _tokens.Find(site), _time);
            var stop = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            _links[site] = (link, stop, Task.Run(() => link.RunAsync(stop.Token)));
        }

        await _lost.KeepAsync(_stop.Token);
    }

    private async ValueTask EndAsync(IEnumerable<string> sites)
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
