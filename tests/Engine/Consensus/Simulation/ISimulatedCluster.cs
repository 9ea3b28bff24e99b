namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>What a start finds of a node's disk.</summary>
internal enum Loss
{
    /// <summary>All that was synced.</summary>
    Nothing,

    /// <summary>An empty folder.</summary>
    Disk,

    /// <summary>A folder whose log and vote are gone.</summary>
    Log,

    /// <summary>Its entries, to damage. It knows its term, its vote and where its log ended.</summary>
    Entries,
}

/// <summary>One node of a simulation, as faults see it.</summary>
internal interface ISimulatedNode
{
    bool IsUp { get; }

    bool Leads { get; }

    /// <summary>Whether it has all that it ever acknowledged.</summary>
    bool IsWhole { get; }

    bool HasEntries { get; }

    long Term { get; }

    long Applied { get; }

    /// <summary>Whether its machine stands still: it sends nothing, and what comes waits.</summary>
    bool IsFrozen { get; set; }

    /// <summary>Whether its disk finishes no sync.</summary>
    bool IsHung { get; set; }
}

/// <summary>What a <see cref="Schedule"/> does to a cluster. Nodes are numbered from 0.</summary>
internal interface ISimulatedCluster
{
    Network Network { get; }

    History History { get; }

    ISimulatedNode this[int node] { get; }

    /// <summary>Lets so many election timeouts pass, while clients write and read on every node.</summary>
    Task PassAsync(double timeouts);

    /// <summary>Takes a node's power.</summary>
    void Kill(int node);

    /// <summary>Starts a node that is down.</summary>
    Task StartAsync(int node, Loss loss);

    /// <summary>Lets a leader begin to hand over.</summary>
    void HandOver(int leader, int heir);

    /// <summary>An operator wants a node to stand, or wants it no longer.</summary>
    void Call(int node, bool isCalled);
}
