using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Creates the connection limits of a node's two ports, with one slot for each open connection. It also creates the
/// node's budgets of memory and open files, whose sizes depend on those limits.
/// </summary>
internal sealed class NodeConnections
{
    /// <summary>Creates the slots and the budgets.</summary>
    /// <param name="plan">How the heap is divided; null for the default.</param>
    public NodeConnections(ConnectionLimits limits, ILoggerFactory logging, TimeProvider time, MemoryPlan? plan = null)
    {
        var log = logging.CreateLogger("RaftCluster.Node.Connections");
        Limits = limits;
        Budgets = new NodeBudgets(plan ?? MemoryPlan.OfProcess, limits.Files, limits.Http);
        Http = new ConnectionSlots("http", limits.Http, time, log)
        {
            Memory = Budgets.Connections,
            Handshakes = Budgets.Handshakes,
            UnreadInput = Budgets.UnreadInput,
            RequestsPerConnection = RequestSlots.MaximumWith(Budgets.Streams),
            // With more connections than this, the busy ones count against their callers' shares.
            CrowdThreshold = Budgets.CrowdThreshold,
        };
        Peers = new ConnectionSlots("peer", limits.Peers, time, log);
    }

    public ConnectionLimits Limits { get; }

    public NodeBudgets Budgets { get; }

    /// <summary>The slots for clients.</summary>
    public ConnectionSlots Http { get; }

    /// <summary>The slots for other nodes.</summary>
    public ConnectionSlots Peers { get; }
}
