using System.Globalization;
using System.Net;
using System.Text.Json;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Subscriptions;

/// <summary>Takes and settles single jobs beside events that wait for a retry, and prints a table.</summary>
internal sealed class JobsRun(IServers servers, IPEndPoint leader, CancellationToken stop) : IDisposable
{
    private const string Subscription = "/v1/subscriptions/bench";

    /// <summary>So many rows are written at once. They fit a subscription's window beside the most retries.</summary>
    private const int RowsAtOnce = 600;

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri($"http://{leader}"),
    };

    private int _rows;

    /// <summary>Measures jobs alone, beside 900 retries and beside 9,000.</summary>
    public async Task MeasureAsync(int jobs)
    {
        Console.WriteLine("| waiting retries | bytes written/job | servers µs/job |");
        Console.WriteLine("|--:|--:|--:|");

        // After 2 MiB of log, a new node fills its next file of 32 MiB with zeros. No measured job must pay for that.
        for (var count = 0; count < 5; count++)
        {
            _ = await SendAsync(HttpMethod.Put, "/v1/kv/filler", new string('1', 500_000));
        }

        // The first pass has the runtime compile the code.
        _ = await CostAsync(jobs, retries: 900);
        foreach (var retries in (int[])[0, 900, 9_000])
        {
            var (bytes, seconds) = await CostAsync(jobs, retries);
            Console.WriteLine(Text($"| {retries:N0} | {bytes / jobs:N0} | {seconds * 1e6 / jobs:N0} |"));
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private (long Bytes, double Seconds) Used() =>
        (servers.ProcessIds.Sum(Memory.PassedToWrite), Processor.Read(servers.ProcessIds, []).Servers);

    /// <summary>What the jobs cost all servers together, without the writes of their rows.</summary>
    private async Task<(long Bytes, double Seconds)> CostAsync(int jobs, int retries)
    {
        _ = await SendAsync(HttpMethod.Put, Subscription, """{"prefix":"jobs/"}""");
        await PostponeAsync(retries);
        var (bytes, seconds) = (0L, 0.0);
        for (var left = jobs; left > 0; left -= RowsAtOnce)
        {
            var count = Math.Min(left, RowsAtOnce);
            await WriteRowsAsync(count);
            var before = Used();
            for (var job = 0; job < count; job++)
            {
                var (claim, ids) = await TakeAsync(most: 1);
                await SettleAsync(claim, "done", ids);
            }

            var after = Used();
            bytes += after.Bytes - before.Bytes;
            seconds += after.Seconds - before.Seconds;
        }

        _ = await SendAsync(HttpMethod.Delete, Subscription);
        return (bytes, seconds);
    }

    /// <summary>Has so many new events wait an hour for their retry.</summary>
    private async Task PostponeAsync(int events)
    {
        for (var left = events; left > 0; left -= RowsAtOnce)
        {
            await WriteRowsAsync(Math.Min(left, RowsAtOnce));
        }

        for (var left = events; left > 0; )
        {
            var (claim, ids) = await TakeAsync(RowsAtOnce);
            await SettleAsync(claim, "again", ids.Select(id => $$"""{"id":{{id}},"after":"1h"}"""));
            left -= ids.Count;
        }
    }

    private async Task WriteRowsAsync(int count)
    {
        var puts = Enumerable
            .Range(_rows, count)
            .Select(row => Text($$"""{"op":"put","key":"jobs/{{row}}","value":"x"}"""));
        _rows += count;
        _ = await SendAsync(HttpMethod.Post, "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
    }

    /// <returns>The claim and the ids of its events, each as JSON.</returns>
    private async Task<(string Claim, List<string> Ids)> TakeAsync(int most)
    {
        var taken = JsonElement.Parse(
            await SendAsync(HttpMethod.Post, Text($"{Subscription}/take?most={most}&wait=10s"))
        );
        List<string> ids =
        [
            .. taken.GetProperty("events").EnumerateArray().Select(one => one.GetProperty("id").GetRawText()),
        ];
        return ids.Count > 0 ? (taken.GetProperty("claim").GetRawText(), ids) : throw new IOException("no event came");
    }

    private async Task SettleAsync(string claim, string verdict, IEnumerable<string> events) =>
        _ = await SendAsync(
            HttpMethod.Post,
            $"{Subscription}/settle",
            $$"""{"claim":{{claim}},"{{verdict}}":[{{string.Join(',', events)}}]}"""
        );

    private async Task<string> SendAsync(HttpMethod method, string target, string body = "")
    {
        using var request = new HttpRequestMessage(method, target);
        request.Content = body.Length == 0 ? null : new StringContent(body, null, "application/json");
        using var answer = await _http.SendAsync(request, stop);
        var text = await answer.Content.ReadAsStringAsync(stop);
        return answer.IsSuccessStatusCode ? text : throw new IOException($"{method} {target}: {text}");
    }
}
