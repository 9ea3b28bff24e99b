using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Host;

/// <summary>
/// Configures the C library's allocator, the process limits and the thread pool, before anything else uses them.
/// </summary>
internal static unsafe class ProcessTuning
{
    // glibc's parameter numbers M_TRIM_THRESHOLD, M_MMAP_THRESHOLD and M_ARENA_MAX.
    private const int TrimThreshold = -1;
    private const int MmapThreshold = -3;
    private const int ArenaMax = -8;

    /// <summary>More than the tasks that can block on a stalled disk, or on a lock that is held across it.</summary>
    private const int ThreadsForStall = 24;

    /// <summary>The scheduled backups and the archive's segments each write with one thread of the pool.</summary>
    private const int ThreadsForBackups = 2;

    // The pool's usual minimum; 0 before Apply.
    private static int _minThreads;

    /// <summary>To be called first: threads that exist already keep the arenas they have.</summary>
    public static void Apply()
    {
        // RocksDB allocates about 16 MiB for writes, block by block, and frees it all after a flush. By default those
        // blocks would be returned to the system each time and come back as fresh pages, each costing a page fault.
        // Each writing thread would also have its own arena, which fragments memory.
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "mallopt", out var found))
        {
            // Use one arena, map only blocks from 4 MiB on separately, and keep up to 64 MiB of freed memory.
            var set = (delegate* unmanaged<int, int, int>)found;
            _ = set(ArenaMax, 1);
            _ = set(MmapThreshold, 4 << 20);
            _ = set(TrimThreshold, 64 << 20);
        }

        // Makes DOTNET_GCHeapHardLimit=0x... work, which the packaged runtime would ignore because of the prefix.
        HeapLimit.Apply();

        // Reading the limit on open files raises it to the hard limit.
        StateMachine.Storage.RowStoreOptions.FilesOfProcess = (int)OpenFiles.Limit;

        // One extra thread, because on a follower the pool thread that receives entries also writes them, and waits for
        // the disk.
        ThreadPool.GetMinThreads(out var workers, out _);
        _minThreads = Math.Max(workers, Environment.ProcessorCount + 1);
        SetMinThreads(isWaitingForDisk: false);
    }

    /// <summary>Adds the threads that a hung disk of the backups would take from consensus.</summary>
    public static void AllowForBackups(NodeOptions options)
    {
        if (_minThreads > 0 && options.BackupFolder is not null)
        {
            _minThreads += ThreadsForBackups;
            SetMinThreads(isWaitingForDisk: false);
        }
    }

    /// <summary>The pool replaces only two blocked threads a second, too few to send clients away in time.</summary>
    public static void SetMinThreads(bool isWaitingForDisk)
    {
        if (_minThreads > 0)
        {
            ThreadPool.GetMinThreads(out _, out var ports);
            ThreadPool.SetMinThreads(_minThreads + (isWaitingForDisk ? ThreadsForStall : 0), ports);
        }
    }
}
