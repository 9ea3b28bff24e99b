using RaftCluster.Tests.Simulation;

/// <summary>
/// The entry of <see cref="SimulationProcess"/>. The runtime calls it before the test runner, if DOTNET_STARTUP_HOOKS
/// names this assembly. It requires this name, without a namespace.
/// </summary>
internal static class StartupHook
{
    public static void Initialize() =>
        Environment.Exit(Task.Run(SimulationProcess.RunHereAsync).GetAwaiter().GetResult());
}
