using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench.Scale;

/// <summary>What one step costs the processes that take part in it, and a client that writes meanwhile.</summary>
internal sealed class StepMeter
{
    public const string Head =
        "| rows | step | s | until idle, s | processor s | of that, tools | µs a row | peak MiB | slowest put, ms "
        + "| failed puts | data GiB | other load |\n|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|";

    /// <summary>The share of a processor that a node stays below while it only serves the puts.</summary>
    private const double Idle = 0.06;

    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan _idleTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _idleTimeout = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<int, Usage> _processes = [];
    private volatile bool _isOver;
    private double _slowestPut;
    private int _failedPuts;

    private double Used => _processes.Values.Sum(usage => usage.Seconds);

    /// <summary>Counts a process from now on.</summary>
    public void Add(int process, bool isTool = false) =>
        _processes[process] = new Usage(isTool, Processor.Used(process));

    /// <summary>Runs a step, and waits for the background work that it has caused.</summary>
    /// <returns>The cells of <see cref="Head"/> after the step's name.</returns>
    public async Task<string> MeasureAsync(
        Func<Task> step,
        int rows,
        JsonServer server,
        Func<long> dataBytes,
        CancellationToken stop
    )
    {
        // The first put opens the connection.
        await PutAsync(server, stop);
        var (clock, before) = (Stopwatch.StartNew(), Processor.Read([], []));
        var watching = Task.WhenAll(SampleAsync(stop), ProbeAsync(server, stop));
        double seconds,
            others,
            untilIdle,
            used;
        try
        {
            await step();
            seconds = clock.Elapsed.TotalSeconds;
            others = Math.Max(0, Processor.Read([], []).Since(before).Others - Used) / seconds;
            do
            {
                (untilIdle, used) = (clock.Elapsed.TotalSeconds, Used);
                await Task.Delay(_idleTime, stop);
            } while (
                Used - used > Idle * _idleTime.TotalSeconds * _processes.Values.Count(usage => usage.Runs)
                && untilIdle - seconds < _idleTimeout.TotalSeconds
            );
        }
        finally
        {
            _isOver = true;
            await watching;
        }

        var tools = _processes.Values.Where(usage => usage.IsTool).Sum(usage => usage.Seconds);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{seconds:0.0} | {untilIdle:0.0} | {used:0.0} | {tools:0.0} | {used * 1e6 / rows:0.00} "
                + $"| {_processes.Values.Max(usage => usage.Peak) >> 20} | {_slowestPut:0} | {_failedPuts} "
                + $"| {dataBytes() / (double)(1 << 30):0.00} | {others:0.0}"
        );
    }

    private static async Task PutAsync(JsonServer server, CancellationToken stop) =>
        await server.SendAsync("PUT", "/v1/kv/probe", "1", stop);

    // A process that has ended has no figures any more, so they are read all the time.
    private async Task SampleAsync(CancellationToken stop)
    {
        for (; !_isOver; await Task.Delay(_period, stop))
        {
            foreach (var (process, usage) in _processes.Where(pair => pair.Value.Runs))
            {
                var peak = Memory.Peak(process);
                (usage.Runs, usage.Peak) = (peak is not null, peak ?? usage.Peak);
                usage.Seconds = Math.Max(usage.Seconds, Processor.Used(process) - usage.Before);
            }
        }
    }

    private async Task ProbeAsync(JsonServer server, CancellationToken stop)
    {
        for (; !_isOver; await Task.Delay(_period, stop))
        {
            var begun = Stopwatch.GetTimestamp();
            try
            {
                await PutAsync(server, stop);
            }
            catch (Exception failed) when (failed is IOException or HttpRequestException)
            {
                _failedPuts++;
            }

            _slowestPut = Math.Max(_slowestPut, Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
        }
    }

    private sealed record Usage(bool IsTool, double Before)
    {
        public bool Runs { get; set; } = true;

        public double Seconds { get; set; }

        public long Peak { get; set; }
    }
}
