using System.Diagnostics;
using System.Text;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Cost;

/// <summary>The three servers of one product in a comparison, with the methods that measure them.</summary>
/// <param name="servers">The servers.</param>
/// <param name="rows">How many rows they get.</param>
internal sealed class CostSide(IFailoverServers servers, int rows)
{
    private const int Connections = 8;

    private long _filled;

    public IFailoverServers Servers => servers;

    /// <summary>The token that its clients show; null for none.</summary>
    public string? Token { get; init; }

    /// <summary>The seconds of processor time that all servers have used.</summary>
    public double Used => Processor.Read(servers.ProcessIds, []).Servers;

    /// <summary>Runs a round, and adds it to a total.</summary>
    /// <param name="row">The request.</param>
    /// <param name="writes">How many; 0 for reads.</param>
    /// <param name="duration">How long reads continue.</param>
    /// <param name="total">The total.</param>
    /// <param name="stop">Cancels the operation.</param>
    public async Task RunAsync(CostRow row, int writes, TimeSpan duration, CostTotal total, CancellationToken stop)
    {
        var before = Used;
        await SendAsync(row, writes, duration, total, stop);
        if (writes > 0)
        {
            await servers.SettleAsync(stop);
        }

        total.Used += Used - before;
        await servers.FlushAsync(stop);
    }

    /// <summary>Sends a number of requests, without waiting for the work that they leave behind.</summary>
    public Task SendAsync(CostRow row, int count, CancellationToken stop) =>
        SendAsync(row, count, TimeSpan.Zero, new CostTotal(), stop);

    /// <summary>The MiB of memory that the largest server has.</summary>
    public double Resident() => servers.ProcessIds.Max(Memory.Resident) / (double)(1 << 20);

    /// <summary>Kills all servers, and starts them again.</summary>
    /// <returns>The seconds until each has served a linearizable read.</returns>
    public async Task<double> RestartAsync(CancellationToken stop)
    {
        var numbers = Enumerable.Range(0, servers.Nodes.Count).ToList();
        await Task.WhenAll(numbers.Select(at => servers.Process(at).DisposeAsync().AsTask()));
        var (key, begun) = (Encoding.ASCII.GetBytes(CostClient.KeyOf(0)), Stopwatch.GetTimestamp());
        numbers.ForEach(servers.Start);
        await Task.WhenAll(
            numbers.Select(at =>
                Until.SoonAsync(
                    $"{servers.Name}'s {servers.Nodes[at]} serves",
                    [servers.Process(at)],
                    () => servers.HasAsync(servers.Nodes[at], key, isLocal: false, stop),
                    TimeSpan.FromMinutes(10),
                    stop
                )
            )
        );
        return Stopwatch.GetElapsedTime(begun).TotalSeconds;
    }

    private async Task SendAsync(CostRow row, int count, TimeSpan duration, CostTotal total, CancellationToken stop)
    {
        var node = await servers.NodeAsync(row.Via, stop);
        var channels = Enumerable.Range(0, Connections).Select(_ => new GrpcChannel(node, Token)).ToList();
        var (begun, next) = (Stopwatch.GetTimestamp(), -1);
        try
        {
            var watching = await WatcherGroup.StartAsync(channels, row.Watchers, events: count, stop);
            var times = await Task.WhenAll(
                Enumerable.Range(0, row.Clients).Select(at => Task.Run(() => RunClientAsync(at), stop))
            );
            await Task.WhenAll(watching);
            total.Seconds += Stopwatch.GetElapsedTime(begun).TotalSeconds;
            Array.ForEach(times, total.Latency.Merge);
            if (row == CostRow.Fill)
            {
                await using var client = new CostClient(channels[0], rows, filled: 0, stop);
                _filled = await client.RevisionAsync();
            }
        }
        finally
        {
            channels.ForEach(static channel => channel.Dispose());
        }

        bool GoesOn(int number) =>
            count > 0 ? number < count : number == 0 || Stopwatch.GetElapsedTime(begun) < duration;

        async Task<Histogram> RunClientAsync(int at)
        {
            var latency = new Histogram();
            await using var client = new CostClient(channels[at % Connections], rows, _filled, stop);
            for (int number; GoesOn(number = Interlocked.Increment(ref next)); )
            {
                var sent = Stopwatch.GetTimestamp();
                await row.Send(client, number);
                latency.Record((long)Stopwatch.GetElapsedTime(sent).TotalNanoseconds);
            }

            return latency;
        }
    }
}

/// <summary>The rounds of one product with one kind of request, added up.</summary>
internal sealed class CostTotal
{
    /// <summary>How long the requests took.</summary>
    public Histogram Latency { get; } = new();

    /// <summary>How long the rounds took.</summary>
    public double Seconds { get; set; }

    /// <summary>The servers' seconds of processor time, with the work that the requests left behind.</summary>
    public double Used { get; set; }

    public double Microseconds => Used * 1e6 / Latency.Count;

    public double Rate => Latency.Count / Seconds;

    public double P99Milliseconds => Latency.Percentile(0.99) / 1e6;
}
