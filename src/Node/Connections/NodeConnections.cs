using RaftCluster.Node.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Connections;

/// <summary>The places for connections at both ports of a node.</summary>
internal sealed class NodeConnections
{
    /// <summary>Makes them.</summary>
    /// <param name="limits">How many there are.</param>
    /// <param name="logging">Where it is told that they are all taken.</param>
    /// <param name="time">The clock.</param>
    /// <param name="plan">How the heap is divided; null for as by default.</param>
    public NodeConnections(ConnectionLimits limits, ILoggerFactory logging, TimeProvider time, MemoryPlan? plan = null)
    {
        var log = logging.CreateLogger("RaftCluster.Node.Connections");
        Limits = limits;
        Budgets = new NodeBudgets(plan ?? MemoryPlan.OfProcess, limits.Files, limits.Http);
        Http = new ConnectionPlaces("http", limits.Http, time, log)
        {
            Memory = Budgets.Connections,
            Handshakes = Budgets.Handshakes,
            UnreadInput = Budgets.UnreadInput,
            Crowd = Budgets.Crowd,
        };
        Peers = new ConnectionPlaces("peer", limits.Peers, time, log);
    }

    /// <summary>How many there are.</summary>
    public ConnectionLimits Limits { get; }

    /// <summary>The node's budgets, whose files follow from these limits.</summary>
    public NodeBudgets Budgets { get; }

    /// <summary>For clients.</summary>
    public ConnectionPlaces Http { get; }

    /// <summary>For other nodes.</summary>
    public ConnectionPlaces Peers { get; }
}
