using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftCluster.Bench.Report;

/// <summary>
/// The processor time of the machine, the servers and the load generator. All values are zero on other systems than
/// Linux.
/// </summary>
/// <param name="Machine">Seconds that all processors were busy.</param>
/// <param name="Servers">Seconds that the servers under load used.</param>
/// <param name="Generator">Seconds that this process used.</param>
/// <param name="Idle">Seconds that the servers not under load used.</param>
internal readonly partial record struct Processor(double Machine, double Servers, double Generator, double Idle)
{
    /// <summary>Linux always reports hundredths of a second here, whatever the kernel's internal tick is.</summary>
    private const double TicksPerSecond = 100;

    /// <summary>Seconds used by processes outside the benchmark.</summary>
    public double Others => Math.Max(0, Machine - Servers - Generator - Idle);

    /// <summary>Reads it.</summary>
    public static Processor Read(IEnumerable<int> servers, IEnumerable<int> idle) =>
        OperatingSystem.IsLinux()
            ? new Processor(Busy(), servers.Sum(Used), Used(Environment.ProcessId), idle.Sum(Used))
            : default;

    /// <summary>What was used since <paramref name="before"/>.</summary>
    public Processor Since(Processor before) =>
        new(Machine - before.Machine, Servers - before.Servers, Generator - before.Generator, Idle - before.Idle);

    /// <summary>The seconds that a server used with its child processes, whether or not they have ended.</summary>
    public static double OfFamily(int process)
    {
        // A child that ends between the reads would count twice or not at all, so they are repeated then.
        while (true)
        {
            var ended = OfEndedChildren();
            var children = File.ReadAllText($"/proc/{process}/task/{process}/children")
                .Split(' ', StringSplitOptions.RemoveEmptyEntries);
            var running = children.Sum(child => Used((int)Number(child)));
            if (ended == OfEndedChildren())
            {
                return Used(process) + running + ended;
            }
        }

        // cutime and cstime
        double OfEndedChildren() =>
            File.ReadAllText($"/proc/{process}/stat").Split(") ")[^1].Split(' ')[13..15].Sum(Number) / TicksPerSecond;
    }

    private static double Busy()
    {
        // cpu user nice system idle iowait irq softirq steal …
        var fields = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries);
        int[] busy = [1, 2, 3, 6, 7, 8];
        return busy.Sum(i => Number(fields[i])) / TicksPerSecond;
    }

    /// <summary>
    /// Reads the process's own clock. The hundredths of a second in <c>/proc</c> are too coarse for an idle server. A
    /// process that is gone uses nothing any more, and its requests count as errors.
    /// </summary>
    public static double Used(int process) =>
        GetClock(process, out var clock) == 0 && ReadClock(clock, out var time) == 0
            ? time.Seconds + (time.Nanoseconds / 1e9)
            : 0;

    private static double Number(string field) => double.Parse(field, CultureInfo.InvariantCulture);

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int GetClock(int process, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int ReadClock(int clock, out TimeSpec time);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct TimeSpec(nint Seconds, nint Nanoseconds);
}
