using RaftCluster.Bench.Load;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Sites;

/// <summary>Two clusters of this product.</summary>
internal sealed class RaftSites(string program, string folder, int nodes) : ISitePair
{
    private const string Table = "/v1/tables/bench";

    private readonly RaftServers _eu = new(program, Path.Combine(folder, "eu"), "--site", "eu") { Count = nodes };
    private readonly RaftServers _us = new(program, Path.Combine(folder, "us"), "--site", "us") { Count = nodes };
    private JsonServer _first = null!;
    private JsonServer _second = null!;

    public string Name => $"raftcluster, {nodes} + {nodes} nodes";

    public async Task StartAsync(CancellationToken stop)
    {
        await _eu.StartAsync(stop);
        await _us.StartAsync(stop);
        (_first, _second) = (
            new JsonServer(await _eu.NodeAsync(Via.Leader, stop)),
            new JsonServer(await _us.NodeAsync(Via.Leader, stop))
        );
        _ = await _first.SendAsync("PUT", Table, "{}", stop);
    }

    public Task ImportAsync(int rows, CancellationToken stop) =>
        _first.ImportAsync(
            "/v1/txn?wait=60s",
            "then",
            rows,
            static key => $$"""{"op":"put","table":"bench","key":"{{key}}","value":{{JsonServer.Row}}}""",
            stop
        );

    public async Task LinkAsync(CancellationToken stop)
    {
        _ = await _first.SendAsync("PUT", Table, """{"sites":["eu","us"]}""", stop);
        _ = await _first.SendAsync("PUT", "/v1/sites/us", $$"""{"urls":["{{_second.Url}}"]}""", stop);
        _ = await _second.SendAsync("PUT", "/v1/sites/eu", $$"""{"urls":["{{_first.Url}}"]}""", stop);
    }

    public Task<long> LoadAsync(int clients, TimeSpan duration, CancellationToken stop) =>
        _first.LoadAsync($"{Table}/rows/", clients, duration, stop);

    public Task WriteAsync(string key, CancellationToken stop) =>
        _first.SendAsync("PUT", $"{Table}/rows/{key}", JsonServer.Row, stop);

    public async Task<bool> HasArrivedAsync(string key, CancellationToken stop) =>
        await _second.SendAsync("GET", $"{Table}/rows/{key}?consistency=local", null, stop) is not null;

    public async Task<long> CountArrivedAsync(CancellationToken stop) =>
        (await _second.SendAsync("GET", "/v1/tables?consistency=local", null, stop))
            ?.GetProperty("items")
            .EnumerateArray()
            .Sum(static table => table.GetProperty("rows").GetInt64())
        ?? 0;

    public async ValueTask DisposeAsync()
    {
        await _eu.DisposeAsync();
        await _us.DisposeAsync();
    }
}
