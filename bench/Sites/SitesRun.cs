using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Sites;

/// <summary>
/// Measures one pair of sites: the import, the initial copy, and the time until writes arrive at the other site.
/// </summary>
internal sealed class SitesRun(ISitePair pair, int clients, CancellationToken stop)
{
    /// <summary>The head of the table, in Markdown.</summary>
    public const string Head =
        "| Sites | Import, rows/s | First copy, rows/s | Writes/s at the other site | Lag p50, ms | Lag p99, ms "
        + "| Lag samples |\n|---|--:|--:|--:|--:|--:|--:|";

    private static readonly TimeSpan _timeLimit = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _countEach = TimeSpan.FromMilliseconds(25);

    private long _rows;

    /// <returns>A line of the table.</returns>
    public async Task<string> MeasureAsync(int rows, TimeSpan warmUp, TimeSpan duration)
    {
        await pair.StartAsync(stop);
        var watch = Stopwatch.StartNew();
        await pair.ImportAsync(rows, stop);
        var import = (_rows = rows) / watch.Elapsed.TotalSeconds;

        watch.Restart();
        await pair.LinkAsync(stop);
        await AllArriveAsync();
        var copy = rows / watch.Elapsed.TotalSeconds;

        _ = await LoadAsync(warmUp);
        var (writes, lags) = await LoadAsync(duration);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| {pair.Name} | {import:N0} | {copy:N0} | {writes:N0} | {lags.Percentile(0.5) / 1e6:N0} "
                + $"| {lags.Percentile(0.99) / 1e6:N0} | {lags.Count} |"
        );
    }

    /// <summary>
    /// The time runs until the last write is at the other site, so a backlog counts against the rate.
    /// </summary>
    private async Task<(double Rate, Histogram Lags)> LoadAsync(TimeSpan duration)
    {
        var (watch, before, lags) = (Stopwatch.StartNew(), _rows, new Histogram());
        var load = pair.LoadAsync(clients, duration, stop);
        // Probes are written without waiting for the one before, or long lags would be sampled less than short ones.
        var probes = new Queue<(string Key, TimeSpan Written)>();
        var (due, isLoaded) = (TimeSpan.Zero, true);
        await Until.SoonAsync("the probes arrive", [], ProbeAsync, duration + _timeLimit, stop);
        _rows += await load;
        await AllArriveAsync();
        return ((_rows - before) / watch.Elapsed.TotalSeconds, lags);

        async Task<bool> ProbeAsync()
        {
            if (isLoaded && watch.Elapsed >= due)
            {
                isLoaded = !load.IsCompleted;
                await pair.WriteAsync($"probe-{++_rows}", stop);
                probes.Enqueue(($"probe-{_rows}", watch.Elapsed));
                due = watch.Elapsed + (2 * _countEach);
            }

            while (probes.TryPeek(out var first) && await pair.HasArrivedAsync(first.Key, stop))
            {
                lags.Record((long)(watch.Elapsed - probes.Dequeue().Written).TotalNanoseconds);
            }

            return !isLoaded && probes.Count == 0;
        }
    }

    private async Task AllArriveAsync()
    {
        for (
            var watch = Stopwatch.StartNew();
            await pair.CountArrivedAsync(stop) is var count && count < _rows;
            await Task.Delay(_countEach, stop)
        )
        {
            if (watch.Elapsed > _timeLimit)
            {
                throw new IOException($"{pair.Name}: only {count} of {_rows} rows have arrived");
            }
        }
    }
}
