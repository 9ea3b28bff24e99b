using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>Tunes the C library's allocator, from which RocksDB takes its memory.</summary>
internal static partial class NativeHeap
{
    // The number of glibc's option M_MMAP_THRESHOLD: the size from which a block is mapped separately, and so returns
    // to the system when it is freed.
    private const int MapThreshold = -3;

    private const long LittleMemory = 2L << 30;

    /// <summary>Whether the process has so little memory that saving it matters more than speed.</summary>
    public static bool IsMemoryShort => MemoryPlan.OfProcess.Heap <= LittleMemory;

    /// <summary>
    /// If memory is short, makes large blocks return to the system when they are freed. By default glibc keeps them for
    /// each thread, which is a little faster but takes hundreds of MiB with large rows.
    /// </summary>
    public static void Tune() => CallIfMemoryShort(static () => SetOption(MapThreshold, 256 << 10));

    /// <summary>
    /// If memory is short, returns free pages to the system. Otherwise each glibc arena would keep as many as the block
    /// cache once used there.
    /// </summary>
    public static void Trim() => CallIfMemoryShort(static () => TrimArenas(kept: 0));

    /// <summary>The resident bytes of the process that are not backed by files; 0 if unknown.</summary>
    public static long ReadResident()
    {
        try
        {
            // The fields, in pages: total, resident, and resident that are backed by files.
            var pages = OperatingSystem.IsLinux() ? File.ReadAllText("/proc/self/statm").Split(' ') : [];
            return pages is [_, var all, var files, ..] ? (Pages(all) - Pages(files)) * Environment.SystemPageSize : 0;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return 0;
        }

        static long Pages(string text) => long.Parse(text, CultureInfo.InvariantCulture);
    }

    private static void CallIfMemoryShort(Func<int> call)
    {
        if (!OperatingSystem.IsLinux() || !IsMemoryShort)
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
