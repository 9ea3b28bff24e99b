using System.Diagnostics;

namespace RaftCluster.Chaos.Cluster;

/// <summary>The built node program that the harness runs.</summary>
/// <param name="Path">The path of its .NET assembly or native executable.</param>
internal sealed record NodeProgram(string Path)
{
    /// <summary>A wrapper command that execs it, also for its offline tools; empty for none.</summary>
    public IReadOnlyList<string> Launcher { get; init; } = [];

    /// <summary>The command line that precedes its arguments.</summary>
    public IReadOnlyList<string> Command =>
        IsAssembly
            ? [.. Launcher, Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", Path]
            : [.. Launcher, Path];

    /// <summary>Whether the runtime runs it.</summary>
    public bool IsAssembly => Path.EndsWith(".dll", StringComparison.Ordinal);

    /// <summary>Finds the specified program, or else the one of this package or working copy.</summary>
    /// <param name="path">Where the named one is; null for none.</param>
    /// <param name="configuration">The build configuration to look for; null for the one that this program was built
    /// in.</param>
    /// <exception cref="HarnessException">There is none.</exception>
    public static NodeProgram Find(string? path, string? configuration = null)
    {
        path ??= Installation.IsPackaged ? System.IO.Path.Combine(AppContext.BaseDirectory, "raftcluster-node") : null;
        if (path is not null)
        {
            return File.Exists(path)
                ? new NodeProgram(System.IO.Path.GetFullPath(path))
                : throw new HarnessException($"there is no node at '{path}': name one with --program")
                {
                    IsUsage = true,
                };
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
            $"raftcluster-node.dll is not in this working copy: build it (dotnet build src/Node -c {configuration}), "
                + $"or name it with --program"
        );
    }

    /// <summary>Creates the start information for a process whose output is captured.</summary>
    public ProcessStartInfo With(IEnumerable<string> arguments) =>
        new(Command[0], [.. Command.Skip(1), .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
}
