using System.Diagnostics;
using System.Net.NetworkInformation;

namespace RaftCluster.Samples.Tasks;

/// <summary>A cluster of one node from this working copy, for those who have none.</summary>
internal static class DemoNode
{
    public static readonly Uri Url = new("http://127.0.0.1:8301");

    /// <summary>Starts it, unless another window has. It ends with this process.</summary>
    public static Process? Start(string folder)
    {
        if (IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Any(one => one.Port == Url.Port))
        {
            return null;
        }

        var built = new DirectoryInfo(AppContext.BaseDirectory);
        var program = Path.Combine(
            built.FullName,
            "../../../../../src/Node/bin",
            built.Parent!.Name,
            built.Name,
            "raftcluster-node.dll"
        );
        string[] arguments =
        [
            program,
            "--node",
            "demo",
            "--data",
            Path.Combine(folder, "node"),
            "--http",
            Url.OriginalString,
            "--peer",
            "127.0.0.1:9301",
            "--log-level",
            "error",
            "--exit-with-parent",
        ];
        return Process.Start(new ProcessStartInfo("dotnet", arguments) { RedirectStandardInput = true });
    }
}
