using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Scale;

/// <summary>Control groups that limit the memory of processes, including the page cache of their files.</summary>
/// <param name="bytes">The limit of each; 0 for none.</param>
internal sealed class MemoryGroups(long bytes) : IDisposable
{
    private static readonly (string Root, string Limit) _files = File.Exists("/sys/fs/cgroup/cgroup.controllers")
        ? ("/sys/fs/cgroup", "memory.max")
        : ("/sys/fs/cgroup/memory", "memory.limit_in_bytes");

    private readonly HashSet<string> _folders = [];

    /// <summary>Runs programs in the group of that name.</summary>
    public ServerHost HostOf(string name)
    {
        if (bytes == 0)
        {
            return ServerHost.Loopback;
        }

        if (!Environment.IsPrivilegedProcess)
        {
            throw new IOException("a limit of memory needs root; --memory 0 runs without one");
        }

        var folder = Directory.CreateDirectory($"{_files.Root}/raftcluster-bench-{Environment.ProcessId}-{name}");
        if (_folders.Add(folder.FullName))
        {
            File.WriteAllText($"{folder.FullName}/{_files.Limit}", $"{bytes}");
        }

        return ServerHost.Loopback with
        {
            Launcher = ["/bin/sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", $"{folder.FullName}/cgroup.procs"],
        };
    }

    /// <summary>Removes the groups, whose processes must have ended.</summary>
    public void Dispose()
    {
        foreach (var folder in _folders)
        {
            Directory.Delete(folder);
        }
    }
}
