using System.Runtime.InteropServices;
using RaftCluster.Node.Connections;

namespace RaftCluster.Node.Host;

/// <summary>What a node asks of the C library's allocator, of the system and of the thread pool, before anything else uses them.</summary>
internal static unsafe class ProcessTuning
{
    // glibc's M_TRIM_THRESHOLD, M_MMAP_THRESHOLD and M_ARENA_MAX.
    private const int GiveBackFrom = -1;
    private const int MapFrom = -3;
    private const int MostArenas = -8;

    /// <summary>To be called first: threads that exist already keep the arenas they have.</summary>
    public static void Apply()
    {
        // RocksDB takes some 16 MiB of memory for what is written, block by block, and lets go of all of it when that is on the disk. By
        // default its blocks would go back to the system each time and come again as empty pages, each of which costs a fault; and each
        // thread that writes would have an arena, and leave holes, of its own.
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "mallopt", out var found))
        {
            var set = (delegate* unmanaged<int, int, int>)found;
            _ = set(MostArenas, 1);
            _ = set(MapFrom, 4 << 20);
            _ = set(GiveBackFrom, 64 << 20);
        }

        HeapLimit.Apply();
        _ = OpenFiles.Limit;

        // A follower's entries are written to the disk by the thread that received them: one of the pool's waits for the disk then.
        ThreadPool.GetMinThreads(out var workers, out var ports);
        ThreadPool.SetMinThreads(Math.Max(workers, Environment.ProcessorCount + 1), ports);
    }
}
