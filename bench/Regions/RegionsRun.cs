using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Regions;

/// <summary>One kind of call at one node, and the milliseconds below which the links allow no such call.</summary>
internal sealed record RegionCall(string Name, int Node, double Least);

/// <summary>Measures one product across the links, with its first node as the leader.</summary>
internal sealed class RegionsRun(IFailoverServers servers, PacketNetwork network, Links links, CancellationToken stop)
    : IDisposable
{
    private const int Leader = 0;
    private const int Farthest = 2;
    private const int LargeValue = 1 << 20;
    private const int FillValue = 4 << 10;

    private static readonly byte[] _value = new byte[256];
    private static readonly TimeSpan _warmUp = TimeSpan.FromSeconds(3);

    private readonly RegionClient _client = new(servers, stop);

    // The milliseconds of each call; null for one that failed.
    private readonly ConcurrentQueue<(RegionCall Call, double? Ms)> _samples = new();
    private long _keys;

    public string Product => servers.Name;

    /// <summary>How often the term rose while no node was down.</summary>
    public long Elections { get; private set; }

    /// <summary>Whether another node has led, so that the least times do not apply to all calls.</summary>
    public bool HasLeaderMoved { get; private set; }

    public IEnumerable<RegionCall> Calls => _samples.Select(sample => sample.Call).Distinct();

    /// <summary>Starts the servers, and measures everything.</summary>
    /// <param name="clients">How many clients each node has.</param>
    /// <param name="duration">How long they write and read.</param>
    /// <param name="behind">How many bytes the farthest node must catch up; 0 to skip that.</param>
    public async Task MeasureAsync(int clients, TimeSpan duration, long behind)
    {
        network.IsBypassed = true;
        await servers.StartAsync(stop);
        await servers.ReadyAsync(stop);
        await Until.SoonAsync("the first node leads", [], MakeFirstLeadAsync, TimeSpan.FromMinutes(1), stop);
        network.IsBypassed = false;

        await LoadAsync(clients, _warmUp);
        _samples.Clear();
        var term = await servers.TermAsync(stop);
        await LoadAsync(clients, duration);
        await TimeAsync(
            new RegionCall("write of 1 MiB", Leader, links.ToMajority + links.TimeFor(LargeValue)),
            () => _client.WriteAsync(Leader, NewKey(), RandomNumberGenerator.GetBytes(LargeValue))
        );
        Elections = await servers.TermAsync(stop) - term;
        HasLeaderMoved = await servers.LeaderAsync(stop) != Leader;
        if (behind > 0)
        {
            await CatchUpAsync(behind);
        }
    }

    /// <summary>
    /// The cells of a call: its median, that as a multiple of the least, the 99th percentile, and errors.
    /// </summary>
    public string CellsOf(RegionCall call)
    {
        var all = _samples.Where(sample => sample.Call == call).Select(sample => sample.Ms).ToList();
        var times = all.OfType<double>().Order().ToList();
        if (times.Count == 0)
        {
            return $"| | | | {all.Count} ";
        }

        var median = Statistics.Median(times);
        var multiple =
            call.Least > 0 ? string.Create(CultureInfo.InvariantCulture, $"{median / call.Least:0.00}×") : "";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| {median:N0} | {multiple} | {times[times.Count * 99 / 100]:N0} | {all.Count - times.Count} "
        );
    }

    /// <inheritdoc/>
    public void Dispose() => _client.Dispose();

    private string NewKey() => string.Create(CultureInfo.InvariantCulture, $"k{Interlocked.Increment(ref _keys)}");

    private async Task<bool> MakeFirstLeadAsync()
    {
        if (await servers.LeaderAsync(stop) == Leader)
        {
            return true;
        }

        try
        {
            await servers.TransferAsync(Leader, stop);
        }
        catch (IOException)
        {
            // The node may not have caught up yet, or was elected later than the old leader waited.
        }

        return false;
    }

    // All calls run at once, so that each is measured while others write and read.
    private Task LoadAsync(int clients, TimeSpan duration)
    {
        var began = Stopwatch.GetTimestamp();
        var nodes = Enumerable.Range(0, Links.Nodes).ToList();
        return Task.WhenAll([
            .. nodes.SelectMany(node => Enumerable.Range(0, clients).Select(_ => RepeatAsync(WriteAndReadAsync, node))),
            .. nodes.Where(node => node != Leader).Select(node => RepeatAsync(MeasureLagAsync, node)),
        ]);

        async Task RepeatAsync(Func<int, Task> turn, int node)
        {
            while (Stopwatch.GetElapsedTime(began) < duration)
            {
                // A random pause keeps the clients from falling into step with the leader's rounds.
                await Task.Delay(Random.Shared.Next(links.ToMajority + 1), stop);
                await turn(node);
            }
        }
    }

    private async Task WriteAndReadAsync(int node)
    {
        var (key, least) = (NewKey(), links.Between(Leader, node) + links.ToMajority);
        string? session = null;
        if (
            await TimeAsync(
                new("write", node, least),
                async () => session = await _client.WriteAsync(node, key, _value)
            )
        )
        {
            await TimeAsync(new("session read", node, Least: 0), () => ReadAsync(Freshness.Session, session));
            await TimeAsync(
                new("linearizable read", node, node == Leader ? least : links.Between(Leader, node)),
                () => ReadAsync(Freshness.Linearizable, token: null)
            );
        }

        async Task ReadAsync(Freshness freshness, string? token)
        {
            if (!await _client.HasAsync(node, key, freshness, token))
            {
                throw new HttpRequestException("the read misses the client's own write");
            }
        }
    }

    // The lag is the time from the leader's acknowledgement until the follower shows the row.
    private async Task MeasureLagAsync(int node)
    {
        var key = NewKey();
        if (await TimeAsync(new("write", Leader, links.ToMajority), () => _client.WriteAsync(Leader, key, _value)))
        {
            await TimeAsync(
                new("follower's lag", node, links.Between(Leader, node) / 2.0),
                () => WaitForRowAsync(node, key, TimeSpan.FromSeconds(30))
            );
        }
    }

    private async Task CatchUpAsync(long bytes)
    {
        await servers.Process(Farthest).DisposeAsync();
        network.IsBypassed = true;
        await Parallel.ForAsync(
            0,
            bytes / FillValue,
            new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = stop },
            async (_, _) => await WriteUntilDoneAsync(NewKey(), RandomNumberGenerator.GetBytes(FillValue))
        );
        var last = NewKey();
        await WriteUntilDoneAsync(last, _value);
        network.IsBypassed = false;

        servers.Start(Farthest);
        var call = new RegionCall($"start, and catch up {bytes >> 20} MiB", Farthest, links.TimeFor(bytes));
        await TimeAsync(
            call,
            () => WaitForRowAsync(Farthest, last, TimeSpan.FromMilliseconds(30_000 + (call.Least * 10)))
        );
    }

    private Task<string> WriteUntilDoneAsync(string key, byte[] value) =>
        Until.AnsweredAsync(
            "a row is written",
            [],
            async () => await _client.WriteAsync(Leader, key, value) ?? "",
            stop
        );

    private Task WaitForRowAsync(int node, string key, TimeSpan limit) =>
        Until.SoonAsync("a row arrives", [], () => _client.HasAsync(node, key, Freshness.Local), limit, stop);

    /// <returns>Whether the call succeeded.</returns>
    private async Task<bool> TimeAsync(RegionCall call, Func<Task> run)
    {
        var began = Stopwatch.GetTimestamp();
        try
        {
            await run();
            _samples.Enqueue((call, Stopwatch.GetElapsedTime(began).TotalMilliseconds));
            return true;
        }
        catch (Exception failed)
            when (failed is HttpRequestException or IOException or OperationCanceledException
                && !stop.IsCancellationRequested
            )
        {
            _samples.Enqueue((call, null));
            return false;
        }
    }
}
