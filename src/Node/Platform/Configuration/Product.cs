using System.Diagnostics;
using System.Reflection;
using RaftCluster.Shared;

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
        var file = OperatingSystem.IsWindows() ? name + ".exe" : name;
        if (folders.Any(folder => File.Exists(Path.Combine(folder, file))))
        {
            return name;
        }

        var program = Environment.ProcessPath ?? name;
        var command = PathText.QuoteProgram(program);
        // If the node runs as "dotnet raftcluster-node.dll", the process is dotnet, and the command needs the DLL too.
        return Path.GetFileNameWithoutExtension(program) == "dotnet"
            ? $"{command} {PathText.Quote(Path.Combine(AppContext.BaseDirectory, name + ".dll"))}"
            : command;
    }

    private static DateTimeOffset ReadStart()
    {
        using var self = Process.GetCurrentProcess();
        return self.StartTime.ToUniversalTime();
    }
}
