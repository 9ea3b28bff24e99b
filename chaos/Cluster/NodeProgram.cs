using System.Diagnostics;

namespace RaftCluster.Chaos.Cluster;

/// <summary>The program of a node, as built.</summary>
/// <param name="Path">Its assembly, which the runtime runs, or a program of its own.</param>
internal sealed record NodeProgram(string Path)
{
    /// <summary>What its arguments follow on a command line.</summary>
    public IReadOnlyList<string> Command =>
        IsAssembly ? [Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", Path] : [Path];

    /// <summary>Whether the runtime runs it.</summary>
    public bool IsAssembly => Path.EndsWith(".dll", StringComparison.Ordinal);

    /// <summary>The one that was named, or else that of this working copy.</summary>
    /// <param name="path">Where the named one is; null for none.</param>
    /// <param name="configuration">
    /// The one that this working copy's was built in; null for the one that this program was built in.
    /// </param>
    /// <exception cref="HarnessException">This working copy has none.</exception>
    public static NodeProgram Find(string? path, string? configuration = null)
    {
        if (path is not null)
        {
            return new NodeProgram(System.IO.Path.GetFullPath(path));
        }

        var built = new DirectoryInfo(AppContext.BaseDirectory);
        configuration ??= built.Parent?.Name ?? "Release";
        for (var folder = built; folder is not null; folder = folder.Parent)
        {
            var dll = System.IO.Path.Combine(
                folder.FullName,
                "src",
                "Node",
                "bin",
                configuration,
                built.Name,
                "raftcluster-node.dll"
            );
            if (File.Exists(dll))
            {
                return new NodeProgram(dll);
            }
        }

        throw new HarnessException(
            $"raftcluster-node.dll is not in this working copy: build it (dotnet build src/Node -c {configuration}), or name it with --program"
        );
    }

    /// <summary>A start of which the output is read.</summary>
    public ProcessStartInfo With(IEnumerable<string> arguments) =>
        new(Command[0], [.. Command.Skip(1), .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
}
