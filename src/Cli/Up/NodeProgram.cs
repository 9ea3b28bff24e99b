using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftCluster.Cli.Up;

/// <summary>
/// How a node's process is started: <c>dotnet raftcluster-node.dll</c>, or the program itself where there is no
/// <c>dotnet</c>.
/// </summary>
internal sealed record NodeProgram(string FileName, string? Assembly)
{
    private const string Name = "raftcluster-node";

    /// <summary>Further arguments for each node of a local cluster.</summary>
    internal IReadOnlyList<string> NodeArguments { get; init; } = [];

    /// <exception cref="UpRejectedException">The node was not built beside raftctl.</exception>
    internal static NodeProgram Find()
    {
        // The build puts the node program in the subfolder "node". Tests have it in their own folder.
        string[] folders = [Path.Combine(AppContext.BaseDirectory, "node"), AppContext.BaseDirectory];
        foreach (var folder in folders)
        {
            var assembly = Path.Combine(folder, Name + ".dll");
            var program = Path.Combine(folder, OperatingSystem.IsWindows() ? Name + ".exe" : Name);
            // Prefer the dotnet host of this process, which certainly has the runtime. A native launcher would have to
            // search for one.
            if (File.Exists(assembly) && Host() is { } host)
            {
                return new NodeProgram(host, assembly);
            }

            if (File.Exists(program))
            {
                return new NodeProgram(program, Assembly: null);
            }
        }

        throw new UpRejectedException($"{Name} is not in {folders[0]}; build it with 'dotnet build -c Release'.");
    }

    /// <summary>
    /// Creates the start information for a node of a local cluster, with its standard streams redirected.
    /// </summary>
    internal ProcessStartInfo Start(ClusterLayout layout, NodeLayout node, string logLevel)
    {
        string[] membership = node.IsReplica
            ? ["--replica", "--join", layout.Nodes[0].Http.GetLeftPart(UriPartial.Authority)]
            : ["--members", layout.Members];
        var start = Start([
            "--node",
            node.Id,
            "--cluster",
            layout.Cluster,
            "--data",
            node.Data,
            "--http",
            node.Http.GetLeftPart(UriPartial.Authority),
            "--peer",
            node.Peer,
            .. membership,
            .. (string[])(layout.Site is null ? [] : ["--site", layout.Site]),
            .. NodeArguments,
            "--log-level",
            logLevel,
            // The node exits when its standard input closes, which happens however raftctl ends.
            "--exit-with-parent",
        ]);
        start.RedirectStandardInput = true;
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        return start;
    }

    /// <summary>Creates start information that inherits raftctl's standard streams.</summary>
    internal ProcessStartInfo Start(IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(FileName) { UseShellExecute = false };
        if (Assembly is not null)
        {
            start.ArgumentList.Add(Assembly);
        }

        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        return start;
    }

    /// <summary>The path of the <c>dotnet</c> program of this process's runtime; null if it has none.</summary>
    private static string? Host()
    {
        var name = OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet";
        if (Path.GetFileName(Environment.ProcessPath) == name)
        {
            return Environment.ProcessPath;
        }

        // The runtime is in <root>/shared/Microsoft.NETCore.App/<version>/, and its host in <root>.
        var host = Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "..", "..", "..", name));
        return File.Exists(host) ? host : null;
    }
}
