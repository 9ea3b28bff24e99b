using System.Runtime.InteropServices;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>Reads the process's limit on open files, which include sockets, and how many are in use.</summary>
internal static partial class OpenFiles
{
    /// <summary>The limit that is assumed if the system reports none. A higher limit is capped to it too.</summary>
    public const long DefaultLimit = 1 << 20;

    // Linux's RLIMIT_NOFILE, on the processors that .NET runs on.
    private const int NumberOfFiles = 7;

    /// <summary>
    /// How many files the process may have open. The soft limit, which many shells and services set to 1,024 for the
    /// sake of old programs, is raised to the hard limit first.
    /// </summary>
    public static long Limit { get; } = Raise();

    /// <summary>How many files are open; 0 if the system does not report that.</summary>
    public static int CountUsed() =>
        OperatingSystem.IsLinux() ? Directory.EnumerateFileSystemEntries("/proc/self/fd").Count() : 0;

    private static long Raise()
    {
        // Both system calls return 0 on success.
        if (!OperatingSystem.IsLinux() || GetLimit(NumberOfFiles, out var limit) != 0)
        {
            return DefaultLimit;
        }

        var raised = limit with { Soft = limit.Hard };
        var soft = limit.Soft < limit.Hard && SetLimit(NumberOfFiles, in raised) == 0 ? raised.Soft : limit.Soft;
        return (long)Math.Min(soft, DefaultLimit);
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out ResourceLimit limit);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in ResourceLimit limit);

    [StructLayout(LayoutKind.Sequential)]
    private record struct ResourceLimit
    {
        public nuint Soft;
        public nuint Hard;
    }
}
