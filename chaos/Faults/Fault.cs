using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// The base class of all faults. Each subclass injects one kind of machine or network failure, and then heals it.
/// </summary>
/// <param name="name">Its name on the command line.</param>
/// <param name="what">What it does, in a line.</param>
internal abstract class Fault(string name, string what)
{
    /// <summary>Its name on the command line.</summary>
    public string Name => name;

    /// <summary>What it does, in a line.</summary>
    public string What => what;

    /// <summary>Whether it needs nodes with disks whose power can be cut.</summary>
    public virtual bool NeedsDisks => false;

    /// <summary>Whether it needs the library that is preloaded into every node.</summary>
    public virtual bool NeedsShim => false;

    /// <summary>Whether it is about partitions that move.</summary>
    public virtual bool NeedsPlacedTables => false;

    /// <summary>Whether it is about read replicas.</summary>
    public virtual bool NeedsReplicas => false;

    /// <summary>Whether it may take a minute, so that another long fault should not start meanwhile.</summary>
    public virtual bool TakesLong => false;

    /// <summary>Why it can't be injected here; null when it can.</summary>
    public virtual string? WhyNot(Machine machine) =>
        (NeedsDisks ? machine.WhyNoPowerCut : null) ?? (NeedsShim ? machine.WhyNoShim : null);

    /// <summary>Why it can't be put into a network of this kind; null when it can.</summary>
    public virtual string? WhyNotIn(NetworkKind network) => null;

    /// <summary>The minimum number of nodes for it to have an effect.</summary>
    public virtual int LeastNodes => 1;

    /// <summary>Injects the fault, keeps it active, heals it in any case, and reports the result.</summary>
    /// <param name="context">The context of the faults.</param>
    /// <param name="chance">The source of its random choices.</param>
    /// <param name="hold">How long it stays active.</param>
    /// <param name="report">Receives what it did.</param>
    public abstract Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report);
}
