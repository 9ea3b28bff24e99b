using System.Diagnostics;
using System.Runtime.InteropServices;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Drills;

/// <summary>
/// The namespaces in which one drill runs. Its network has the manual's addresses, 10.0.0.x, and no way out, so a node
/// that has lost its protection harms nobody. Its <c>/run</c> is a private file system in memory, and has all disks.
/// The kernel removes all of that, and every process, when the drill ends.
/// </summary>
internal static partial class Sandbox
{
    /// <summary>The directory that has one subdirectory for each host.</summary>
    public const string Hosts = "/run/hosts";

    /// <summary>What every host sees as <c>/backups</c>.</summary>
    public const string Backups = "/run/backups";

    /// <summary>The directory for stand-ins of programs such as <c>ssh</c>. It is first in every host's path.</summary>
    public const string Bin = "/run/bin";

    public const string Dotnet = "/run/dotnet";

    /// <summary>The user and group of all programs. A number needs no account.</summary>
    private const uint User = 65534;

    private static readonly string[] _unshare = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

    /// <summary>A shell that is not root's.</summary>
    public static NodeProgram Shell { get; } =
        new("/bin/sh") { Launcher = ["setpriv", $"--reuid={User}", $"--regid={User}", "--clear-groups"] };

    /// <summary>Returns why this machine can't run drills, or null if it can.</summary>
    public static async Task<string?> WhyNotAsync() =>
        !OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess
            ? "drills need root on Linux, for their namespaces"
            : await Tool.TryAsync(
                "unshare",
                [.. _unshare, .. Shell.Launcher, "sh", "-ec", "ip link; curl --version; openssl version"]
            );

    /// <summary>Runs this program again, in new namespaces.</summary>
    public static Process Start(IEnumerable<string> arguments)
    {
        var program = new NodeProgram(Environment.GetCommandLineArgs()[0]) { Launcher = ["unshare", .. _unshare] };
        var start = program.With(arguments);

        // No public CA can be met here, and parsing them all in each process takes a quarter of a drill's CPU time.
        start.Environment["SSL_CERT_FILE"] = "/dev/null";
        start.Environment["SSL_CERT_DIR"] = "/run/no-certificates";
        return Process.Start(start)!;
    }

    /// <summary>Sets up the namespaces from within.</summary>
    public static async Task EnterAsync()
    {
        if (Environment.ProcessId != 1)
        {
            throw new HarnessException("a drill runs only in namespaces of its own") { IsUsage = true };
        }

        await Tool.RunAsync("ip", "link", "set", "lo", "up");
        await Tool.RunAsync("ip", "address", "add", "10.0.0.254/24", "dev", "lo");
        await Tool.RunAsync("mount", "-t", "tmpfs", "-o", "mode=755", "drill", "/run");
        await ShareAsync(Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "../../..")), Dotnet);
        Array.ForEach([Hosts, Backups, Bin], CreateDirectory);
    }

    /// <summary>Makes programs available to the user, who may be unable to enter the directories above them.</summary>
    public static async Task<Release> InstallAsync(Release release, string name)
    {
        List<string> folders = [.. release.Folders.Select((_, at) => $"/run/programs/{name}{at}")];
        foreach (var (from, to) in release.Folders.Zip(folders))
        {
            await ShareAsync(from, to);
        }

        return new(folders);
    }

    /// <summary>Creates a directory and its parents for the user.</summary>
    public static void CreateDirectory(string path)
    {
        if (!Directory.Exists(path))
        {
            CreateDirectory(Path.GetDirectoryName(path)!);
            Own(Directory.CreateDirectory(path).FullName, "755");
        }
    }

    /// <summary>Replaces a file at once with one that belongs to the user.</summary>
    public static void WriteFile(string path, string text, string mode = "600")
    {
        CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText($"{path}.new", text);
        Own($"{path}.new", mode);
        File.Move($"{path}.new", path, overwrite: true);
    }

    private static void Own(string path, string mode)
    {
        if (ChangeOwner(path, User, User) != 0 || ChangeMode(path, Convert.ToUInt32(mode, fromBase: 8)) != 0)
        {
            throw new HarnessException($"'{path}' can't be given to the user {User}");
        }
    }

    private static Task ShareAsync(string from, string to)
    {
        CreateDirectory(to);
        return Tool.RunAsync("mount", "--bind", "-o", "ro", from, to);
    }

    [LibraryImport("libc", EntryPoint = "chown", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwner(string path, uint user, uint group);

    [LibraryImport("libc", EntryPoint = "chmod", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeMode(string path, uint mode);
}
