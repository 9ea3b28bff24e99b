using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;

namespace RaftCluster.Bench.Report;

/// <summary>Counts the system calls of processes with <c>perf</c>. Linux keeps no such count by itself.</summary>
internal static class SystemCalls
{
    private const string Event = "raw_syscalls:sys_enter";

    /// <summary>Counts them while some work is done.</summary>
    /// <returns>The count, and how long the work took; null if <c>perf</c> is missing or may not trace.</returns>
    public static async Task<(long Count, TimeSpan Took)?> CountAsync(
        IEnumerable<int> processes,
        Func<Task> work,
        CancellationToken stop
    )
    {
        // perf counts for as long as its command runs. The echo of cat shows the start, and the end of input ends it.
        string[] arguments = ["stat", "-x,", "-e", Event, "-p", string.Join(',', processes), "--", "cat"];
        var start = new ProcessStartInfo("perf", arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var perf = TryStart(start);
        if (perf is null)
        {
            return null;
        }

        var report = perf.StandardError.ReadToEndAsync(stop);
        if (!await EchoesAsync(perf, stop))
        {
            return null;
        }

        var begun = Stopwatch.GetTimestamp();
        try
        {
            await work();
        }
        finally
        {
            perf.StandardInput.Close();
        }

        var took = Stopwatch.GetElapsedTime(begun);
        var line = (await report).Split('\n').FirstOrDefault(line => line.Contains(Event, StringComparison.Ordinal));
        return long.TryParse(line?.Split(',')[0], CultureInfo.InvariantCulture, out var count) ? (count, took) : null;
    }

    private static Process? TryStart(ProcessStartInfo start)
    {
        try
        {
            return Process.Start(start);
        }
        catch (Win32Exception)
        {
            return null;
        }
    }

    private static async Task<bool> EchoesAsync(Process perf, CancellationToken stop)
    {
        try
        {
            await perf.StandardInput.BaseStream.WriteAsync("\n"u8.ToArray(), stop);
            return await perf.StandardOutput.ReadLineAsync(stop) is not null;
        }
        catch (IOException)
        {
            return false; // It has ended already.
        }
    }
}
