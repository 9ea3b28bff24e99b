using System.Runtime.InteropServices;

namespace RaftCluster.Testing;

/// <summary>How a node's process is started.</summary>
/// <param name="FileName">The program: <c>dotnet</c>, or the node itself.</param>
/// <param name="Arguments">What comes before the node's options.</param>
public sealed record NodeCommand(string FileName, IReadOnlyList<string> Arguments)
{
    private const string Variable = "RAFTCLUSTER_NODE";
    private const string Assembly = "raftcluster-node.dll";

    /// <summary>Finds the node that ships with this package, or the one that <c>RAFTCLUSTER_NODE</c> names.</summary>
    /// <param name="path">The program or assembly of another node; null for the default.</param>
    /// <exception cref="FileNotFoundException">There is no node.</exception>
    public static NodeCommand Find(string? path = null)
    {
        var specified = path ?? Environment.GetEnvironmentVariable(Variable);
        string[] candidates = string.IsNullOrEmpty(specified)
            ?
            [
                Path.Combine(AppContext.BaseDirectory, "raftcluster", Assembly),
                Path.Combine(AppContext.BaseDirectory, Assembly),
            ]
            : [Path.GetFullPath(specified)];
        var found =
            candidates.FirstOrDefault(File.Exists)
            ?? throw new FileNotFoundException(
                $"There is no node executable at {candidates[0]}. Reference the package "
                    + $"RaftCluster.Testing, or set the executable's path in {Variable}."
            );
        return found.EndsWith(".dll", StringComparison.OrdinalIgnoreCase) ? new(Host(), [found]) : new(found, []);
    }

    private static string Host()
    {
        // The runtime is in <root>/shared/Microsoft.NETCore.App/<version>/, and its host in <root>.
        var name = OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet";
        var host = Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "..", "..", "..", name));
        return File.Exists(host) ? host : name;
    }
}
