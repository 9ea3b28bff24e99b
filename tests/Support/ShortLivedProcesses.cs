using System.Runtime.CompilerServices;

namespace RaftCluster.Tests;

/// <summary>
/// The tests start hundreds of nodes and tools that live for seconds. These inherit settings with which the runtime
/// warms up cheaply.
/// </summary>
internal static class ShortLivedProcesses
{
    [ModuleInitializer]
    internal static void Tune()
    {
        // A method is compiled anew only when it is called very often, and counting begins after eight quiet seconds.
        // The numbers are hexadecimal.
        Environment.SetEnvironmentVariable("DOTNET_TC_CallCountingDelayMs", "2000");
        Environment.SetEnvironmentVariable("DOTNET_TC_CallCountThreshold", "1000");
        Environment.SetEnvironmentVariable("DOTNET_TieredPGO", "0");

        // The runtime would map each new piece of code twice.
        Environment.SetEnvironmentVariable("DOTNET_EnableWriteXorExecute", "0");

        // A thread that spins for work takes the processor from another process that has some.
        Environment.SetEnvironmentVariable("DOTNET_ThreadPool_UnfairSemaphoreSpinLimit", "0");
    }

    /// <summary>Keeps each raftctl that a test starts away from the clusters of the developer's own contexts.</summary>
    [ModuleInitializer]
    internal static void HideContexts()
    {
        var missing = Path.Combine(Path.GetTempPath(), $"raft-no-contexts-{Guid.NewGuid():N}", "contexts.json");
        Environment.SetEnvironmentVariable("RAFTCTL_CONTEXTS", missing);
        Environment.SetEnvironmentVariable("RAFT_CONTEXT", null);
    }

    /// <summary>
    /// Makes a test fail in every run if its node inherits the <c>RAFT_</c> variables, and not only in a run with a
    /// setting such as <c>RAFT_TEST_SEED</c>. A node refuses to start with a variable that it does not know.
    /// </summary>
    [ModuleInitializer]
    internal static void ExposeInheritedOptions() =>
        Environment.SetEnvironmentVariable("RAFT_TEST_MUST_CALL_REMOVE_INHERITED_OPTIONS", "1");
}
