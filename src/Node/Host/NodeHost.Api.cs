using System.Runtime.CompilerServices;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Space;
using RaftCluster.Node.Platform.Tracing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Host;

/// <content>
/// <see cref="NodeHost"/> builds and runs a node. This part is its last stage, the API: it creates the services that
/// requests use, lets the features register theirs, opens the HTTP port, and starts the features.
/// It is static, so that tests can run it on a scripted consensus layer.
/// </content>
internal sealed partial class NodeHost
{
    /// <summary>Builds the services that handle requests, and starts listening.</summary>
    /// <param name="history">
    /// The cluster id, and the epoch, which counts the cluster's restores and recoveries. Session tokens and feed
    /// cursors carry both, so that those from before a restore are recognized.
    /// </param>
    /// <param name="checkWritable">Checks that the data folder is writable, and returns the error or null.</param>
    /// <param name="time">The cluster's clock, which one wrong machine does not move.</param>
    /// <param name="space">Monitors its free disk space; null if that is not monitored.</param>
    /// <param name="diagnosis">The node's measurements; null to create them.</param>
    /// <param name="audit">The audit log; null for none.</param>
    /// <param name="connections">The connection slots; null to derive them from the limit on open files.</param>
    /// <param name="leaderless">Serves tables without a leader; null where there can be none.</param>
    /// <exception cref="IOException">The address can't be listened on.</exception>
    internal static async Task<ApiServer> StartApiAsync(
        NodeOptions options,
        History history,
        IConsensus consensus,
        IStateMachine store,
        LeaseService leases,
        BackupSource backups,
        Func<string?> checkWritable,
        ILoggerFactory logging,
        TimeProvider time,
        NodeSpace? space = null,
        NodeDiagnosis? diagnosis = null,
        AuditLog? audit = null,
        NodeConnections? connections = null,
        LeaderlessNode? leaderless = null
    )
    {
        connections ??= new NodeConnections(ConnectionLimits.OfProcess(options.MaxConnections), logging, time);
        var budgets = connections.Budgets;
        // Freshness tracks how stale this node may be, and the gate holds a read until the node is fresh enough.
        var freshness = new Freshness(time);
        var gate = new ReadGate(consensus, store, freshness);
        var log = logging.CreateLogger("RaftCluster.Node.Http");
        var sessions = new SessionHistory(history, consensus, store, time, log);
        var forwarder = new Forwarder(options, time, () => consensus.Status.Members.Select(member => member.Member))
        {
            Cluster = sessions,
        };
        // Cancelled when the node is about to exit, which ends the requests that still wait.
        var ending = new CancellationTokenSource();
        var health = new Health(consensus, store, checkWritable, time)
        {
            Ending = ending.Token,
            Staleness = () => freshness.Staleness,
            MaxStaleness = options.MaxStaleness,
            WhyNotForward = forwarder.Watch(consensus, log).UnreachableReason,

            IsDiskLow = () => space?.Current.IsLow == true,
        };
        var feeds = new ChangeHub(consensus, store, FeedLimits.Of(options), time, history.CursorMark);
        // After a compaction, the feeds' readers can still read the dropped history briefly, unless the disk is low.
        feeds.Dropped.IsDiskLow = () => space?.GetRecent().IsLow == true;
        var definitions = feeds.Tables;
        var reads = new LongReads { Waiting = budgets.WaitingRows };

        var api = new Http.HttpServices
        {
            Options = options,
            History = history,
            SessionHistory = sessions,
            Consensus = consensus,
            Store = store,
            Budgets = budgets,
            Freshness = freshness,
            LongReads = reads,
            Gate = gate,
            Headers = new ResponseHeaderWriter(options.Node, consensus, freshness),
            Forwarder = forwarder,
            Features = NodeFeatures.Create(backups, leaderless),
            Health = health,
            Feeds = feeds,
            Leases = leases,
            Locks = new LockWaiters(consensus, store, leases, time),
            Definitions = definitions,
            Space = space,
            Audit = audit,

            // Without administrators' tokens, the node requires no authentication.
            Authenticator = options.Security.Admins is { } admins
                ? new Authenticator(admins, store, gate, time, consensus)
                : null,
            Accounts = new CallerAccounts(CallerAccounts.CapacityFor(budgets.Plan.Heap), time),

            Browsers = BrowserGuard.Of(options, () => consensus.Status.Members.Select(member => member.Member.Url)),
            WebOrigins = AllowedOrigins.Of(options),
            Diagnosis = diagnosis ?? new NodeDiagnosis(time),
            Time = time,
            Log = log,
        };
        AddMetrics(api, connections);
        foreach (var feature in api.Features)
        {
            feature.Register(api, logging);
        }

        ApiListener? listener = null;
        try
        {
            // Network is set in a simulation, where the node opens no port.
            listener = options.Network is not null
                ? null
                : await ApiListener.StartAsync(
                    options.HttpEndPoint,
                    new Dispatcher(api).InvokeAsync,
                    logging,
                    time,
                    connections.Http,
                    options.Security.Certificates?.ForClients
                );

            foreach (var feature in api.Features)
            {
                feature.Start();
            }

            return new ApiServer(api, listener, FreshnessRefresher.Start(gate, freshness, time), ending);
        }
        catch
        {
            foreach (var feature in Enumerable.Reverse(api.Features))
            {
                await feature.DisposeAsync();
            }

            listener?.Dispose();
            reads.Dispose();
            await feeds.DisposeAsync();
            forwarder.Dispose();
            ending.Dispose();
            throw;
        }
    }

    private static void AddMetrics(Http.HttpServices api, NodeConnections connections)
    {
        var metrics = api.Diagnosis.Metrics;
        var options = api.Options;
        metrics.Add(
            new ConsensusCollector(options, api.History, api.Consensus, metrics.Consensus),
            new StoreCollector(options, api.Store),
            new ConnectionsCollector(connections),
            api.Accounts,
            new ConflictsCollector(api),
            new FailuresCollector(api.Failures),
            // The cluster's clock would hide that this machine's is wrong.
            new ClockCollector(TimeProvider.System),
            new MemberCollector(options, api.Consensus, api.SessionHistory, api.Redundancy.IsDegradedAsync),
            new ServingCollector(options, api.Health, api.Freshness, api.Feeds)
        );
        if (api.Space is { } space)
        {
            metrics.Add(new SpaceCollector(space));
        }
    }

    // Not inlined, so that the tracing libraries are loaded only when this is called.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private TraceExport StartTraces()
    {
        var traces = TraceExport.Start(options, logging.CreateLogger("RaftCluster.Node.Tracing"), time);
        diagnosis.TraceProblem = () => traces.Problem;
        return traces;
    }
}
