using System.Diagnostics;
using System.Net;
using System.Text;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Pairs;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Sites;

/// <summary>A user writes at one site and reads at another, 50 ms of round trip away.</summary>
internal sealed class SessionsRun(string program, string folder, int nodes, CancellationToken stop) : IAsyncDisposable
{
    private const string Table = "/v1/tables/bench";
    private const string SessionHeader = "Raft-Session";
    private const int ReadsInRound = 2000;
    private const int WarmUpRounds = 20;

    private static readonly TimeSpan _oneWay = TimeSpan.FromMilliseconds(25);

    private readonly RaftServers _eu = new(program, Path.Combine(folder, "eu"), "--site", "eu") { Count = nodes };
    private readonly RaftServers _us = new(program, Path.Combine(folder, "us"), "--site", "us") { Count = nodes };
    private readonly CountingProxy _toEu = new() { Delay = _oneWay };
    private readonly CountingProxy _toUs = new() { Delay = _oneWay };
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private IPEndPoint _atEu = null!;
    private IPEndPoint _atUs = null!;

    public async Task StartAsync()
    {
        await Task.WhenAll(_eu.StartAsync(stop), _us.StartAsync(stop));
        var (eu, us) = (await _eu.NodeAsync(Via.Leader, stop), await _us.NodeAsync(Via.Leader, stop));
        _atEu = _eu.Nodes.FirstOrDefault(node => !node.Equals(eu), eu);
        _atUs = _us.Nodes.FirstOrDefault(node => !node.Equals(us), us);
        await SendAsync(eu, HttpMethod.Put, Table, """{"sites":["eu","us"]}""");
        await SendAsync(eu, HttpMethod.Put, "/v1/sites/us", $$"""{"urls":["{{_toUs.Start(us)}}"]}""");
        await SendAsync(us, HttpMethod.Put, "/v1/sites/eu", $$"""{"urls":["{{_toEu.Start(eu)}}"]}""");
        await SendAsync(eu, HttpMethod.Put, $"{Table}/rows/first", JsonServer.Row);
        await _us.ServesAsync(_atUs, $"{Table}/rows/first", stop);
    }

    /// <summary>Compares the node's processor time for reads that need not wait, in rounds that take turns.</summary>
    public async Task MeasureCostAsync(int pairs)
    {
        var written = await SendAsync(_atEu, HttpMethod.Put, $"{Table}/rows/k", JsonServer.Row);
        var (session, _) = await SendAsync(_atUs, HttpMethod.Get, $"{Table}/rows/k", session: written.Session);
        var unused = new Http1Request(new Template(new Rows(1, keySize: 32, valueSize: 256)), static (_, _) => false);
        using var connection = new Http1Connection(_atUs, unused);
        var (with, without) = (Request($"{SessionHeader}: {session}\r\n"), Request(""));
        var rounds = Enumerable
            .Range(0, WarmUpRounds + pairs)
            .Select(_ => (Now: Round(with), Before: Round(without)))
            .ToList()[WarmUpRounds..];
        var ratio = Ratio.Of(rounds);
        var usual = Statistics.Median(rounds.Select(static one => one.Before));
        Console.WriteLine(
            FormattableString.Invariant($"a read that need not wait: {usual:N1} µs without a token")
                + FormattableString.Invariant(
                    $", {ratio.Mean:N3} times that with one ({ratio.Low:N3} to {ratio.High:N3})"
                )
        );

        byte[] Request(string header) =>
            Encoding.ASCII.GetBytes(
                $"GET {Table}/rows/k HTTP/1.1\r\nHost: {_atUs}\r\nRaft-Consistency: session\r\n{header}\r\n"
            );

        double Round(byte[] request)
        {
            var before = Processor.Read(_us.ProcessIds, []);
            for (var read = 0; read < ReadsInRound; read++)
            {
                if (connection.Exchange(request, out var body) != 200)
                {
                    throw new IOException($"a read has failed: {Encoding.UTF8.GetString(body)}");
                }
            }

            return Processor.Read(_us.ProcessIds, []).Since(before).Servers * 1e6 / ReadsInRound;
        }
    }

    /// <summary>Times reads that must wait. A long poll of the feed shows when the write arrives.</summary>
    public async Task MeasureWaitsAsync(int moves)
    {
        var (afterArrival, afterEcho, afterUnshared) = (new Histogram(), new Histogram(), new Histogram());
        for (var move = 0; move < moves; move++)
        {
            var row = $"{Table}/rows/{move}";
            var (_, before) = await SendAsync(_atUs, HttpMethod.Get, $"{Table}/rows/k");
            var arrival = EndOfAsync(SendAsync(_atUs, HttpMethod.Get, $"/v1/changes?table=bench&from={before + 1}"));
            var (session, _) = await SendAsync(_atEu, HttpMethod.Put, row, JsonServer.Row);
            var read = SendAsync(_atUs, HttpMethod.Get, row, session: session);
            var served = await EndOfAsync(read);
            afterArrival.Record(Math.Max(0, (long)Stopwatch.GetElapsedTime(await arrival, served).TotalNanoseconds));

            // Her token now names the merge at us, which has nothing for eu.
            await TimeAsync(afterEcho, _atEu, (await read).Session);
            await TimeAsync(afterUnshared, _atUs, (await SendAsync(_atEu, HttpMethod.Put, "/v1/kv/k", "v")).Session);
        }

        Print("a read that waits ends after the write's arrival", afterArrival);
        Print("a read back at the first site, right after that, takes", afterEcho);
        Print("a read after a write of a table that is not shared takes", afterUnshared);
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        _toEu.Dispose();
        _toUs.Dispose();
        await _eu.DisposeAsync();
        await _us.DisposeAsync();
    }

    private static async Task<long> EndOfAsync(Task request)
    {
        await request;
        return Stopwatch.GetTimestamp();
    }

    private static void Print(string what, Histogram times) =>
        Console.WriteLine(
            FormattableString.Invariant(
                $"{what}: median {times.Percentile(0.5) / 1e6:N1} ms, p99 {times.Percentile(0.99) / 1e6:N1} ms"
            )
        );

    private async Task TimeAsync(Histogram times, IPEndPoint node, string session)
    {
        var begun = Stopwatch.GetTimestamp();
        await SendAsync(node, HttpMethod.Get, $"{Table}/rows/k", session: session);
        times.Record((long)Stopwatch.GetElapsedTime(begun).TotalNanoseconds);
    }

    /// <exception cref="HttpRequestException">It has failed, or has found no row.</exception>
    private async Task<(string Session, long Revision)> SendAsync(
        IPEndPoint node,
        HttpMethod method,
        string target,
        string? body = null,
        string? session = null
    )
    {
        using var request = new HttpRequestMessage(method, $"http://{node}{target}")
        {
            Content = body is null ? null : new StringContent(body, null, "application/json"),
        };
        request.Headers.Add("Accept", "application/json");
        if (session is not null)
        {
            request.Headers.Add(SessionHeader, session);
            request.Headers.Add("Raft-Consistency", "session");
        }

        using var response = await _http.SendAsync(request, stop);
        var headers = response.EnsureSuccessStatusCode().Headers;
        var revision = long.Parse(headers.GetValues("Raft-Revision").First(), provider: null);
        return (headers.GetValues(SessionHeader).First(), revision);
    }
}
