using System.Net;

namespace RaftCluster.Bench.Servers;

/// <summary>Where a server runs.</summary>
/// <param name="Address">The address on which it listens.</param>
/// <param name="Launcher">The command that executes a program in its network; empty for this process's network.</param>
internal sealed record ServerHost(IPAddress Address, string[] Launcher)
{
    public static ServerHost Loopback { get; } = new(IPAddress.Loopback, []);

    /// <summary>Starts a server there.</summary>
    public ServerProcess Start(string[] command, string logPath)
    {
        string[] whole = [.. Launcher, .. command];
        return ServerProcess.Start(whole[0], whole[1..], logPath);
    }
}
