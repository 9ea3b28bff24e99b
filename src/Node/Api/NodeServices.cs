using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The services that the core's requests share. One that only a protocol or a feature uses belongs to that project.
/// </summary>
internal class NodeServices
{
    private readonly List<object> _featureServices = [];

    public required NodeOptions Options { get; init; }

    /// <summary>The cluster's id and epoch. Revisions are comparable only within one history.</summary>
    public required History History { get; init; }

    /// <summary>Identifies this cluster's history in session tokens and page tokens.</summary>
    public required SessionHistory SessionHistory { get; init; }

    public SessionTokens Sessions => field ??= new SessionTokens(this);

    public required IConsensus Consensus { get; init; }

    public required IStateMachine Store { get; init; }

    /// <summary>The pools of memory and open files.</summary>
    public required NodeBudgets Budgets { get; init; }

    /// <summary>Tracks how stale this node's replica can be, for reads with bounded staleness.</summary>
    public required Freshness Freshness { get; init; }

    /// <summary>Runs the reads that take long.</summary>
    public required LongReads LongReads { get; init; }

    /// <summary>Holds each read until this node's replica is as fresh as the reader requests.</summary>
    public required ReadGate Gate { get; init; }

    public required Health Health { get; init; }

    /// <summary>Delivers the applied changes to the readers of the change feed.</summary>
    public required ChangeHub Feeds { get; init; }

    public required LeaseService Leases { get; init; }

    public required LockWaiters Locks { get; init; }

    public required Definitions Definitions { get; init; }

    /// <summary>The free space on this node's disk; null when it is not monitored.</summary>
    public NodeSpace? Space { get; init; }

    /// <summary>Identifies callers; null when no tokens are required.</summary>
    public Authenticator? Authenticator { get; init; }

    public AccessProof AccessProof =>
        field ?? Interlocked.CompareExchange(ref field, new AccessProof(this), comparand: null) ?? field;

    /// <summary>Serves tables without a leader; null where there can be none.</summary>
    public ILeaderlessTables? Leaderless { get; set; }

    /// <summary>The node's measurements of itself.</summary>
    public required NodeDiagnosis Diagnosis { get; init; }

    public WriteMemoryLimits WriteMemoryLimits { get; } = new();

    /// <summary>Enforces the limits of signed-in users on the bytes that they store.</summary>
    public StoredBytes StoredBytes { get; } = new();

    /// <summary>Throttles large or slow writes, so that small ones don't queue behind many of them.</summary>
    public WriteThrottle WriteThrottle { get; } = new();

    public RowLengthSampler RowLengths { get; } = new();

    /// <summary>Decides what a token that is limited to some rows may do with a lease.</summary>
    public LeaseScopes LeaseScopes { get; } = new();

    /// <summary>Its feature sets it before the node listens.</summary>
    public ISites Sites { get; set; } = null!;

    public required TimeProvider Time { get; init; }

    public required ILogger Log { get; init; }

    public TaskFailures Failures { get; } = TaskFailures.Current;

    /// <summary>
    /// The features that keep old revisions from being compacted. They add themselves before the node listens.
    /// </summary>
    public List<IHistoryHolder> HistoryHolders { get; } = [];

    /// <summary>Adds a service of a feature, whose type the core does not know. Only before the node listens.</summary>
    public void Add(object service) => _featureServices.Add(service);

    /// <summary>Returns the service of this type that a feature added.</summary>
    public T Get<T>()
        where T : class
    {
        // There are only a few, so a scan is faster than a dictionary.
        foreach (var service in _featureServices)
        {
            if (service is T found)
            {
                return found;
            }
        }

        throw new ExpectationException($"no feature added a {typeof(T).Name}");
    }
}
