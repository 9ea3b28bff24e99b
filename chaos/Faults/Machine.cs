using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>The capabilities of this machine that faults depend on.</summary>
/// <param name="WhyNoPowerCut">Why the power of a disk can't be cut; null if a trial succeeded.</param>
/// <param name="WhyNoShim">Why no library can be loaded into a node; null when it can.</param>
/// <param name="WhyNoNamespaces">Why nodes can't have network namespaces; null if a trial with two succeeded.</param>
/// <param name="WhyNoMemoryLimit">Why a node's memory can't be limited; null if a trial with an empty control group
/// succeeded.</param>
internal sealed record Machine(
    string? WhyNoPowerCut,
    string? WhyNoShim,
    string? WhyNoNamespaces,
    string? WhyNoMemoryLimit
)
{
    /// <summary>Probes the machine, using the system's temporary folder.</summary>
    public static async Task<Machine> ProbeAsync()
    {
        var own = Directory.CreateTempSubdirectory("raftcluster-chaos-");
        var machine = await ProbeAsync(Path.Combine(own.FullName, "probe"));
        own.Delete();
        return machine;
    }

    /// <summary>Probes the machine.</summary>
    /// <param name="folder">A scratch folder, which is created and removed.</param>
    /// <param name="disks">Whether to try mounting a disk.</param>
    /// <param name="namespaces">Whether to try adding a bridge and namespaces.</param>
    public static async Task<Machine> ProbeAsync(string folder, bool disks = true, bool namespaces = true) =>
        new(
            disks ? await PowerProbe.WhyNotAsync(folder) : "the run has no disks of its own",
            OperatingSystem.IsLinux() ? await Shim.WhyNotAsync(folder) : "it requires Linux",
            namespaces ? await NetworkProbe.WhyNotAsync() : "it requires --network namespaces",
            MemoryGroup.WhyNot()
        );
}
