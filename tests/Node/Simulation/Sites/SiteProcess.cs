using System.Net;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// One start of a node: all that <see cref="NodeHost.StartApiAsync"/> builds, but for the port. A crash drops its
/// timers and its requests, so its tasks never run again.
/// </summary>
internal sealed class SiteProcess : ILoggerFactory, ILogger
{
    private const int SetBackWarning = 2320;
    private const int DifferenceWarning = 2321;

    private readonly LinkedSites _sites;
    private readonly SiteNode _node;

    public SiteProcess(LinkedSites sites, SiteNode node)
    {
        (_sites, _node) = (sites, node);
        Time = new ProcessTime(sites.World, node.Skew);
        Consensus = new ModelConsensus(node, Time, sites.World);
    }

    public ProcessTime Time { get; }

    public ModelConsensus Consensus { get; }

    public Dispatcher Dispatcher { get; private set; } = null!;

    public IReadOnlyList<IHistoryHolder> HistoryHolders { get; private set; } = [];

    /// <summary>For each open request, what its sender notices of a crash.</summary>
    public List<Action> Resets { get; } = [];

    public async Task StartAsync()
    {
        var (site, store) = (_node.Site, _node.Store);
        var options = new NodeOptions
        {
            Node = _node.Member.Id,
            Data = _node.Data,
            Http = _node.Member.Url,
            Peer = _node.Member.Peer,
            Listen = IPAddress.Loopback,
            Members = [.. site.Nodes.Select(node => node.Member)],
            ClusterId = site.History.ClusterId,
            Site = _sites.All.Count > 1 ? site.Name : null,
            SiteBacklog = _sites.Backlog,
            Network = new HttpLink(_sites, _node, Time),
        };
        var leases = new LeaseService(Consensus, store, Time);
        store.LeaseListener = leases;
        leases.Start();
        var copies = new TestCopies(store, _node.Data);
        var backups = new BackupSource(options, site.History, Consensus, store, copies, Time);
        var server = await NodeHost.StartApiAsync(
            options,
            site.History,
            Consensus,
            store,
            leases,
            backups,
            static () => null,
            this,
            Time
        );
        server.Node.LongReads.Milliseconds = static () => 0;

        // Without its threads, it runs reads on the thread pool.
        server.Node.LongReads.Dispose();
        HistoryHolders = server.Node.HistoryHolders;
        Dispatcher = new Dispatcher(server.Node);
    }

    public void Kill()
    {
        Time.HasEnded = true;
        _node.Process = null;
        Resets.ForEach(reset => reset());
    }

    ILogger ILoggerFactory.CreateLogger(string categoryName) => this;

    void ILoggerFactory.AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    void IDisposable.Dispose() { }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var world = _sites.World;
        world.Note($"{_node} logs: {formatter(state, exception)}");
        world.Require(logLevel < LogLevel.Error, $"{_node} logs an error: {exception}");
        world.Require(
            eventId.Id != SetBackWarning || _node.Site.IsRecovering,
            $"{_node} takes its folders for old ones"
        );

        // A comparison would otherwise hide what a link has skipped.
        if (eventId.Id == DifferenceWarning && !_sites.All.Exists(site => site.IsRecovering))
        {
            world.Require(_node.Site.ExcusedComparisons > 0, $"{_node} finds rows that its link should have brought");
            _node.Site.ExcusedComparisons--;
        }
    }
}
