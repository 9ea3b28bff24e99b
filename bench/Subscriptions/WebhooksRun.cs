using System.Diagnostics;
using System.Globalization;
using System.Net;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Subscriptions;

/// <summary>Measures the pushes of one cluster to a receiver in this process, and prints a table.</summary>
internal sealed class WebhooksRun(
    IServers servers,
    IPEndPoint leader,
    CountingReceiver receiver,
    CancellationToken stop
) : IDisposable
{
    private const int KeySize = 12;
    private const int ValueSize = 100;
    private const int Probes = 200;
    private const int Rounds = 3;
    private const int PushesBeside = 2_000;

    /// <summary>The keys of the first <see cref="CoveredRows"/> rows begin so.</summary>
    private const string CoveredPrefix = "b0000000";

    private const int CoveredRows = 10_000;

    private static readonly TimeSpan _longestSilence = TimeSpan.FromSeconds(30);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri($"http://{leader}"),
    };

    /// <summary>Runs all four measurements.</summary>
    public async Task MeasureAsync(int rows, int clients, TimeSpan duration)
    {
        Console.WriteLine("| measure | result | servers µs/op | load and receiver µs/op |");
        Console.WriteLine("|---|--:|--:|--:|");

        // The first pass has the runtime compile the code.
        await DrainAsync(rows / 10, most: 1);
        Console.WriteLine($"| single pushes | {await DrainAsync(rows / 5, most: 1)} |");
        Console.WriteLine($"| a backlog in batches of 500 | {await DrainAsync(rows, most: 500)} |");
        await ProbeAsync();
        await BesidePutsAsync(clients, duration);
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private static string Cells(double count, double seconds, Processor used) =>
        Text($"{count / seconds:N0}/s | {used.Servers * 1e6 / count:0} | {used.Generator * 1e6 / count:0}");

    private static ClientLoad LoadOf(int rows) => new(Dialects.Raft, new Rows(rows, KeySize, ValueSize));

    private Processor Used() => Processor.Read(servers.ProcessIds, []);

    private async Task<string> DrainAsync(int rows, int most)
    {
        await SubscribeAsync("b", most);
        await SendAsync(HttpMethod.Post, "/v1/subscriptions/bench/pause");
        rows -= rows % WorkNames.TransactionKeys;
        LoadOf(rows).Fill(leader);
        var (before, used, begun) = (receiver.Events, Used(), Stopwatch.GetTimestamp());
        await SendAsync(HttpMethod.Post, "/v1/subscriptions/bench/resume");
        await AwaitEventsAsync(before + rows);
        var cells = Cells(rows, Stopwatch.GetElapsedTime(begun, receiver.LastArrival).TotalSeconds, Used().Since(used));
        await UnsubscribeAsync();
        return cells;
    }

    /// <summary>
    /// The commit happens between sending a put and its response, so the time since sending is an upper bound.
    /// </summary>
    private async Task ProbeAsync()
    {
        await SubscribeAsync("probe", most: 1);
        var times = new double[Probes];
        for (var at = 0; at < Probes; at++)
        {
            var (before, sent) = (receiver.Events, Stopwatch.GetTimestamp());
            await SendAsync(HttpMethod.Put, Text($"/v1/kv/probe{at}"), "1");
            await AwaitEventsAsync(before + 1);
            times[at] = Stopwatch.GetElapsedTime(sent, receiver.LastArrival).TotalMilliseconds;
        }

        await UnsubscribeAsync();
        Array.Sort(times);
        var (median, tail) = (times[Probes / 2], times[Probes * 99 / 100]);
        Console.WriteLine(Text($"| from sending a put to its push | p50 {median:0.0} ms, p99 {tail:0.0} ms | | |"));
    }

    /// <summary>
    /// The puts are spread over enough rows that those under the subscription's prefix get the requested rate.
    /// </summary>
    private async Task BesidePutsAsync(int clients, TimeSpan duration)
    {
        _ = LoadOf(CoveredRows).Run(leader, Work.Put, clients, duration, stop);
        var trial = LoadOf(CoveredRows).Run(leader, Work.Put, clients, duration, stop);
        var load = LoadOf((int)(CoveredRows * Math.Max(1, 0.9 * trial.Operations / trial.Seconds / PushesBeside)));
        List<(double Share, double Pushes, string Alone, string Beside)> rounds = [];
        while (rounds.Count < Rounds)
        {
            var (aloneRate, alone) = Put(load, clients, duration);
            await SubscribeAsync(CoveredPrefix, most: 1);
            var before = receiver.Events;
            var (besideRate, beside) = Put(load, clients, duration);
            rounds.Add((besideRate / aloneRate, (receiver.Events - before) / duration.TotalSeconds, alone, beside));
            await UnsubscribeAsync();
        }

        var median = rounds.OrderBy(round => round.Share).ElementAt(Rounds / 2);
        Console.WriteLine($"| puts alone | {median.Alone} |");
        Console.WriteLine(Text($"| puts beside {median.Pushes:N0} pushes/s: {median.Share:0%} | {median.Beside} |"));
    }

    private (double Rate, string Cells) Put(ClientLoad load, int clients, TimeSpan duration)
    {
        var used = Used();
        var round = load.Run(leader, Work.Put, clients, duration, stop);
        return round.Errors > 0
            ? throw new IOException($"puts failed: {round.LastError}")
            : (round.Operations / round.Seconds, Cells(round.Operations, round.Seconds, Used().Since(used)));
    }

    private async Task AwaitEventsAsync(long events)
    {
        var begun = Stopwatch.GetTimestamp();
        while (receiver.Events < events)
        {
            if (Stopwatch.GetElapsedTime(Math.Max(begun, receiver.LastArrival)) > _longestSilence)
            {
                throw new IOException($"{events - receiver.Events} events did not arrive");
            }

            await Task.Delay(20, stop);
        }
    }

    private Task SubscribeAsync(string prefix, int most) =>
        SendAsync(
            HttpMethod.Put,
            "/v1/subscriptions/bench",
            Text($$$"""{"prefix":"{{{prefix}}}","push":{"url":"{{{receiver.Url}}}","most":{{{most}}}}}""")
        );

    private Task UnsubscribeAsync() => SendAsync(HttpMethod.Delete, "/v1/subscriptions/bench");

    private async Task SendAsync(HttpMethod method, string target, string body = "")
    {
        using var request = new HttpRequestMessage(method, target);
        request.Content = body.Length == 0 ? null : new StringContent(body, null, "application/json");
        using var answer = await _http.SendAsync(request, stop);
        if (!answer.IsSuccessStatusCode)
        {
            throw new IOException($"{method} {target}: {await answer.Content.ReadAsStringAsync(stop)}");
        }
    }
}
