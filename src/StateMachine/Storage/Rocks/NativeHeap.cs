using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>Tunes the C library's allocator, from which RocksDB takes its memory.</summary>
internal static partial class NativeHeap
{
    // glibc's M_MMAP_THRESHOLD.
    private const int MapThreshold = -3;

    private const long LittleMemory = 2L << 30;

    /// <summary>Whether the process has so little memory that saving it comes before speed.</summary>
    public static bool IsShort => MemoryPlan.OfProcess.Heap <= LittleMemory;

    /// <summary>
    /// Has long blocks go back to the system when they are freed, where memory is short. By default glibc keeps them
    /// for each thread, which is a little faster and takes hundreds of MiB with large rows.
    /// </summary>
    public static void Tune() => WhereShort(static () => SetOption(MapThreshold, 256 << 10));

    /// <summary>
    /// Gives free pages back to the system, where memory is short. Each of glibc's arenas would keep as many as the
    /// blocks of the cache have once taken there.
    /// </summary>
    public static void Trim() => WhereShort(static () => TrimArenas(0));

    /// <summary>The bytes of the process that the system can't drop; 0 where it does not tell.</summary>
    public static long ReadResident()
    {
        try
        {
            // In pages: all, resident, and those of them that files back.
            var pages = OperatingSystem.IsLinux() ? File.ReadAllText("/proc/self/statm").Split(' ') : [];
            return pages is [_, var all, var files, ..] ? (Pages(all) - Pages(files)) * Environment.SystemPageSize : 0;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return 0;
        }

        static long Pages(string text) => long.Parse(text, CultureInfo.InvariantCulture);
    }

    private static void WhereShort(Func<int> call)
    {
        if (!OperatingSystem.IsLinux() || !IsShort)
        {
            return;
        }

        try
        {
            _ = call();
        }
        catch (Exception missing) when (missing is EntryPointNotFoundException or DllNotFoundException)
        {
            // musl has no such calls, and gives memory back anyway.
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int SetOption(int option, int value);

    [LibraryImport("libc", EntryPoint = "malloc_trim")]
    private static partial int TrimArenas(nuint kept);
}
