using System.Globalization;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Sites;

/// <summary>
/// Changes one large merged row at two sites of one node each, and measures their processor time and the bytes between
/// them. The sites write in turn, and then both at once, so that each write is concurrent with another.
/// </summary>
internal sealed class MergedRowsRun(string program, string folder, CancellationToken stop) : IAsyncDisposable
{
    /// <summary>The head of the table, in Markdown. All figures are for one write.</summary>
    public const string Head =
        "| Edit | Elements | Sites write | Processor at eu, ms | At us, ms | Between the sites, bytes |\n"
        + "|---|--:|---|--:|--:|--:|";

    private const string Table = "/v1/tables/bench";
    private const string FreeTable = "/v1/tables/free";
    private const int WarmUpWrites = 4;

    private readonly Site _eu = new("eu", program, folder);
    private readonly Site _us = new("us", program, folder);
    private int _marks;

    private long Bytes => _eu.Proxy.Bytes + _us.Proxy.Bytes;

    public async Task StartAsync()
    {
        await Task.WhenAll(_eu.StartAsync(stop), _us.StartAsync(stop));
        _ = await _eu.Api.SendAsync("PUT", "/v1/sites/us", $$"""{"urls":["{{_us.Url}}"]}""", stop);
        _ = await _us.Api.SendAsync("PUT", "/v1/sites/eu", $$"""{"urls":["{{_eu.Url}}"]}""", stop);
        var definition = $$"""{"sites":["eu","us"],"conflicts":"merge","columns":{{RowEdit.Columns}}}""";
        _ = await _eu.Api.SendAsync("PUT", FreeTable, """{"sites":["eu","us"],"conflicts":"merge"}""", stop);
        _ = await _eu.Api.SendAsync("PUT", Table, definition, stop);
        await MeetAsync();
    }

    /// <summary>Prints two lines of the table.</summary>
    public async Task MeasureAsync(RowEdit edit, int size, int writes)
    {
        var row = $"{(edit.HasSchema ? Table : FreeTable)}/rows/{edit.Name}-{size}?wait=60s";
        var written = 0;
        _ = await _eu.Api.SendAsync("PUT", row, edit.Row(size), stop);
        await MeetAsync();
        await WriteAsync(WarmUpWrites, atOnce: true);
        await ReportAsync(atOnce: false);
        await ReportAsync(atOnce: true);

        async Task ReportAsync(bool atOnce)
        {
            var (eu, us, bytes, first) = (_eu.Seconds, _us.Seconds, Bytes, written);
            await WriteAsync(writes, atOnce);
            var count = written - first;
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"| {edit.Name} | {size:N0} | {(atOnce ? "at once" : "in turn")} "
                        + $"| {1000 * (_eu.Seconds - eu) / count:N0} | {1000 * (_us.Seconds - us) / count:N0} "
                        + $"| {(Bytes - bytes) / count:N0} |"
                )
            );
        }

        async Task WriteAsync(int count, bool atOnce)
        {
            for (var left = count; left > 0; left -= 2)
            {
                if (atOnce)
                {
                    await Task.WhenAll(PatchAsync(_eu), PatchAsync(_us));
                    await MeetAsync();
                }
                else
                {
                    await PatchAsync(_eu);
                    await FlushAsync(_eu, _us);
                    await PatchAsync(_us);
                    await FlushAsync(_us, _eu);
                }
            }
        }

        Task PatchAsync(Site site) => site.Api.SendAsync("PATCH", row, edit.Patch(size, ++written), stop);
    }

    public async ValueTask DisposeAsync()
    {
        await _eu.DisposeAsync();
        await _us.DisposeAsync();
    }

    /// <summary>Waits until each site has the other's writes, and the merges that those have caused.</summary>
    private async Task MeetAsync()
    {
        await FlushAsync(_eu, _us);
        await FlushAsync(_us, _eu);
        await FlushAsync(_eu, _us);
    }

    /// <summary>A link keeps the order of writes, so all earlier ones have arrived when a new small row has.</summary>
    private async Task FlushAsync(Site from, Site to)
    {
        var mark = $"{Table}/rows/mark-{++_marks}";
        _ = await from.Api.SendAsync("PUT", $"{mark}?wait=60s", "{}", stop);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(TimeSpan.FromMinutes(2));
        // Frequent polls would count as processor time of the site.
        while (await to.Api.SendAsync("GET", $"{mark}?consistency=local", null, limit.Token) is null)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(50), limit.Token);
        }
    }

    private sealed class Site(string name, string program, string folder) : IAsyncDisposable
    {
        private readonly RaftServers _servers = new(program, Path.Combine(folder, name), "--site", name) { Count = 1 };

        public CountingProxy Proxy { get; } = new();

        public JsonServer Api { get; private set; } = null!;

        /// <summary>The address for the other site.</summary>
        public string Url { get; private set; } = "";

        /// <summary>The processor time so far.</summary>
        public double Seconds => Processor.Read(_servers.ProcessIds, idle: []).Servers;

        public async Task StartAsync(CancellationToken stop)
        {
            await _servers.StartAsync(stop);
            var node = await _servers.NodeAsync(Via.Leader, stop);
            Api = new JsonServer(node);
            Url = Proxy.Start(node);
        }

        public async ValueTask DisposeAsync()
        {
            await _servers.DisposeAsync();
            Proxy.Dispose();
        }
    }
}
