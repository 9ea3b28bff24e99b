using System.Net;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Sites;

/// <summary>Two processes of <c>pouchdb-server</c> that pull from each other. They sync no write to the disk.</summary>
internal sealed class PouchSites(string program, string folder) : ISitePair
{
    private readonly List<ServerProcess> _processes = [];
    private readonly List<JsonServer> _sites = [];

    public string Name => "pouchdb-server";

    /// <summary>Both servers, once they are started.</summary>
    public IReadOnlyList<JsonServer> Sites => _sites;

    public async Task StartAsync(CancellationToken stop)
    {
        foreach (var port in FreePorts.Find(2))
        {
            var own = Directory.CreateDirectory(Path.Combine(folder, $"{port}")).FullName;
            var (config, site) = (
                Path.Combine(own, "config.json"),
                new JsonServer(new IPEndPoint(IPAddress.Loopback, port))
            );
            await File.WriteAllTextAsync(config, $$$"""{"log":{"level":"none","file":"{{{own}}}/log.txt"}}""", stop);
            _processes.Add(
                ServerProcess.Start(
                    program,
                    ["--host", "127.0.0.1", "--port", $"{port}", "--dir", own, "--config", config, "-n"],
                    Path.Combine(own, "out.txt")
                )
            );
            _sites.Add(site);
            _ = await Until.AnsweredAsync(
                "pouchdb-server is ready",
                _processes,
                async () => (await site.SendAsync("PUT", "/bench", "{}", stop)).ToString(),
                stop
            );
        }
    }

    public Task ImportAsync(int rows, CancellationToken stop) =>
        _sites[0]
            .ImportAsync(
                "/bench/_bulk_docs",
                "docs",
                rows,
                static key => $$"""{"_id":"{{key}}","text":"{{ISitePair.Text}}"}""",
                stop
            );

    public Task LinkAsync(CancellationToken stop) =>
        Task.WhenAll(
            _sites.Select(
                (site, at) =>
                    site.SendAsync(
                        "POST",
                        "/_replicate",
                        $$"""{"source":"{{_sites[1 - at].Url}}/bench","target":"bench","continuous":true}""",
                        stop
                    )
            )
        );

    public Task<long> LoadAsync(int clients, TimeSpan duration, CancellationToken stop) =>
        _sites[0].LoadAsync("/bench/", clients, duration, stop);

    public Task WriteAsync(string key, CancellationToken stop) =>
        _sites[0].SendAsync("PUT", $"/bench/{key}", JsonServer.Row, stop);

    public async Task<bool> HasArrivedAsync(string key, CancellationToken stop) =>
        await _sites[1].SendAsync("GET", $"/bench/{key}", null, stop) is not null;

    public async Task<long> CountArrivedAsync(CancellationToken stop) =>
        (await _sites[1].SendAsync("GET", "/bench", null, stop))?.GetProperty("doc_count").GetInt64() ?? 0;

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_processes.Select(static process => process.DisposeAsync().AsTask()));
}
