using System.Diagnostics;
using System.Reflection;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>This program's version, start time and command name.</summary>
internal static class Product
{
    /// <summary>Its version, without the commit it was built from.</summary>
    public static string Version { get; } =
        typeof(Product)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    public static DateTimeOffset Started { get; } = ReadStart();

    /// <summary>
    /// The command that starts a node on this machine: the program's name if it is on the PATH, otherwise its full
    /// path.
    /// </summary>
    public static string Command { get; } = FindCommand();

    private static string FindCommand()
    {
        const string name = "raftcluster-node";
        var folders = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(
            Path.PathSeparator,
            StringSplitOptions.RemoveEmptyEntries
        );
        if (folders.Any(folder => File.Exists(Path.Combine(folder, name))))
        {
            return name;
        }

        var program = Environment.ProcessPath ?? name;
        // If the node runs as "dotnet raftcluster-node.dll", the process is dotnet, and the command needs the DLL too.
        return Path.GetFileNameWithoutExtension(program) == "dotnet"
            ? $"{program} {Path.Combine(AppContext.BaseDirectory, name + ".dll")}"
            : program;
    }

    private static DateTimeOffset ReadStart()
    {
        using var self = Process.GetCurrentProcess();
        return self.StartTime.ToUniversalTime();
    }
}
