using System.Diagnostics;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Failover;

/// <summary>A way in which a disk half works.</summary>
internal enum DiskFault
{
    /// <summary>Its file system is frozen, so that no write ends.</summary>
    HungDisk,

    /// <summary>No <c>fdatasync</c> ends, with which both products sync their logs.</summary>
    HungSync,

    /// <summary>Each <c>fdatasync</c> takes 350 ms longer.</summary>
    SlowSync,
}

/// <summary>Gives servers file systems of their own, and makes one hang or slow. It needs root, and strace.</summary>
internal sealed class SickDisks : IAsyncDisposable
{
    private readonly List<string> _mounted = [];
    private string? _frozen;
    private ServerProcess? _tracer;

    /// <summary>Mounts an empty file system at the next server's data folder.</summary>
    public async Task MountAsync(string folder)
    {
        Directory.CreateDirectory(folder);
        await Programs.RunAsync(new ProcessStartInfo("mkfs.ext4", ["-qF", $"{folder}.img", "2G"]));
        await Programs.RunAsync(new ProcessStartInfo("mount", ["-o", "loop", $"{folder}.img", folder]));
        _mounted.Add(folder);
    }

    public async Task InjectAsync(DiskFault fault, int server, int processId)
    {
        if (fault == DiskFault.HungDisk)
        {
            _frozen = _mounted[server];
            await Programs.RunAsync(new ProcessStartInfo("fsfreeze", ["--freeze", _frozen]));
            return;
        }

        // A preloaded library would not do, because etcd makes its system calls without libc.
        var delay = fault == DiskFault.HungSync ? "600s" : "350ms";
        _tracer = ServerProcess.Start(
            "strace",
            ["-f", "-e", "trace=fdatasync", "-e", $"inject=fdatasync:delay_enter={delay}", "-p", $"{processId}"],
            $"{_mounted[server]}.strace"
        );
    }

    /// <exception cref="IOException">The fault was not in effect to the end.</exception>
    public void MustBeSick() => _tracer?.MustRun();

    /// <summary>Heals the disk, without which its server could not even be killed, and detaches all disks.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_tracer?.DisposeAsync() ?? default);
        if (_frozen is not null)
        {
            await Programs.RunAsync(new ProcessStartInfo("fsfreeze", ["--unfreeze", _frozen]));
        }

        foreach (var folder in _mounted)
        {
            await Programs.RunAsync(new ProcessStartInfo("umount", ["--lazy", folder]));
            File.Delete($"{folder}.img");
        }
    }
}
