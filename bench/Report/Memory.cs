using System.Globalization;

namespace RaftCluster.Bench.Report;

/// <summary>Reads a process's memory use and disk writes from <c>/proc</c>.</summary>
internal static class Memory
{
    /// <summary>
    /// The bytes of memory a process has, those of mapped files that are in memory included (<c>VmRSS</c>).
    /// </summary>
    public static long Resident(int process) => Number($"/proc/{process}/status", "VmRSS:") << 10;

    /// <summary>The maximum of <see cref="Resident"/> so far (<c>VmHWM</c>); null once the process has ended.</summary>
    public static long? Peak(int process)
    {
        try
        {
            return Number($"/proc/{process}/status", "VmHWM:") << 10;
        }
        catch (Exception ended) when (ended is IOException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Starts <see cref="Peak"/> anew.</summary>
    public static void ResetPeak(int process) => File.WriteAllText($"/proc/{process}/clear_refs", "5");

    /// <summary>The bytes a process had the disk write.</summary>
    public static long Written(int process) => Number($"/proc/{process}/io", "write_bytes:");

    /// <summary>The bytes a process gave to the system's write calls, which are not rounded up to pages.</summary>
    public static long PassedToWrite(int process) => Number($"/proc/{process}/io", "wchar:");

    private static long Number(string file, string name) =>
        long.Parse(
            File.ReadLines(file)
                .First(line => line.StartsWith(name, StringComparison.Ordinal))[name.Length..]
                .Replace("kB", "", StringComparison.Ordinal),
            NumberStyles.AllowLeadingWhite | NumberStyles.AllowTrailingWhite,
            CultureInfo.InvariantCulture
        );
}
