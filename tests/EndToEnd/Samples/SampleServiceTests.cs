using System.Diagnostics;
using System.Globalization;
using System.Net;
using RaftCluster.Client;
using RaftCluster.Testing;

namespace RaftCluster.Tests.EndToEnd.Samples;

/// <summary>The sample service as a process, on the cluster of the testing package.</summary>
[Long]
public sealed class SampleServiceTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Service_goes_on_while_the_leader_is_killed()
    {
        var options = new TestClusterOptions { FirstPort = FreePorts.FindRow(6), Timeout = TimeSpan.FromMinutes(5) };
        await using var cluster = await TestCluster.StartAsync(nodes: 3, options, Cancellation);
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [.. cluster.Endpoints], Patience = options.Timeout }
        );
        var cookies = new CookieContainer();
        using var service = new Service(cluster.ConnectionString, cookies);
        using var other = new Service(cluster.ConnectionString, cookies);
        await service.ShowsAsync("/", "Hello");
        await service.SendAsync(HttpMethod.Post, "/login/ada");
        await other.ShowsAsync("/me", "ada");
        await service.SendAsync(HttpMethod.Put, "/products/1?name=tea");
        await other.SendAsync(HttpMethod.Put, "/products/1/price?amount=12&currency=EUR");
        await service.SendAsync(HttpMethod.Put, "/carts/ada?items=tea");
        await service.SendAsync(HttpMethod.Put, "/carts/ben?items=jam");
        await service.SendAsync(HttpMethod.Delete, "/carts/ben");

        var invoices = Task.WhenAll(
            Enumerable.Range(0, 12).Select(_ => service.SendAsync(HttpMethod.Post, "/invoices"))
        );
        var killed = await cluster.KillLeaderAsync(Cancellation);

        var numbers = (await invoices).Select(number => int.Parse(number, CultureInfo.InvariantCulture));
        Assert.Equal(Enumerable.Range(1, 12), numbers.Order());
        Assert.NotSame(killed, await cluster.GetLeaderAsync(Cancellation));
        await client.PutAsync("config/shop/Greeting", "Welcome"u8.ToArray(), cancellation: Cancellation);
        await service.ShowsAsync("/", "Welcome");
        await Eventually.HoldsAsync(
            "the report",
            async () =>
                (await client.GetAsync("shop/report", cancellation: Cancellation)).Row?.Text.Split(' ')[0] == "12"
        );
        using var later = new Service(cluster.ConnectionString, cookies);
        await later.ShowsAsync("/me", "ada");
        await other.SendAsync(HttpMethod.Post, "/login/ben");
        await service.ShowsAsync("/me", "ben");
        Assert.Equal(
            """{"name":"tea","price":{"amount":12,"currency":"EUR"}}""",
            (await client.Table("products").GetAsync("1", cancellation: Cancellation)).Row?.Text
        );
        await killed.RestartAsync(Cancellation);
        Assert.Equal("tea", await service.SendAsync(HttpMethod.Get, "/carts/ada"));
        Assert.Equal("", await service.SendAsync(HttpMethod.Get, "/carts/ben"));
    }

    [Fact]
    public async Task Node_that_can_not_start_fails_the_cluster_with_its_words()
    {
        var options = new TestClusterOptions
        {
            FirstPort = FreePorts.FindRow(2),
            Arguments = ["--election-timeout", "x"],
            Timeout = TimeSpan.FromMinutes(5),
        };

        var failed = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            TestCluster.StartAsync(nodes: 1, options, Cancellation)
        );

        Assert.Contains("--election-timeout", failed.Message, StringComparison.Ordinal);
    }

    private sealed class Service : IDisposable
    {
        private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory();
        private readonly System.Collections.Concurrent.ConcurrentQueue<string?> _log = new();
        private readonly HttpClient _http;
        private readonly Process _process;

        internal Service(string connectionString, CookieContainer cookies)
        {
            var url = $"http://127.0.0.1:{FreePorts.Find(1)[0]}";
            var built = Path.GetRelativePath(Path.Combine(Repository.Root, "tests/EndToEnd"), AppContext.BaseDirectory);
            var folder = Path.Combine(Repository.Root, "samples/service", built);
            string[] arguments =
            [
                "RaftCluster.Samples.Service.dll",
                "--urls",
                url,
                "--ConnectionStrings:raft",
                $"{connectionString};Timeout=00:05:00",
            ];
            _process = Process.Start(
                new ProcessStartInfo(NodeCommand.Find().FileName, arguments)
                {
                    WorkingDirectory = folder,
                    RedirectStandardOutput = true,
                    // The instances must not share keys through a home directory.
                    Environment = { ["HOME"] = _home.FullName, ["XDG_DATA_HOME"] = _home.FullName },
                }
            )!;
            _process.OutputDataReceived += (_, line) => _log.Enqueue(line.Data);
            _process.BeginOutputReadLine();
            _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, CookieContainer = cookies })
            {
                BaseAddress = new Uri(url),
                Timeout = Timeout.InfiniteTimeSpan,
            };
        }

        public void Dispose()
        {
            _http.Dispose();
            _process.Kill();
            _process.WaitForExit();
            _process.Dispose();
            _home.Delete(recursive: true);
        }

        /// <summary>Sends it again when the service says that it lost its lock, and so did nothing.</summary>
        internal async Task<string> SendAsync(HttpMethod method, string path)
        {
            while (true)
            {
                using var request = new HttpRequestMessage(method, path);
                using var answer = await _http.SendAsync(request, Cancellation);
                if (answer.StatusCode != HttpStatusCode.Conflict)
                {
                    Assert.True(
                        answer.StatusCode is HttpStatusCode.OK or HttpStatusCode.NotFound,
                        string.Join('\n', _log)
                    );
                    return await answer.Content.ReadAsStringAsync(Cancellation);
                }
            }
        }

        internal Task ShowsAsync(string path, string text) =>
            Eventually.HoldsAsync(
                text,
                async () =>
                {
                    try
                    {
                        return await SendAsync(HttpMethod.Get, path) == text;
                    }
                    catch (HttpRequestException) when (!_process.HasExited)
                    {
                        return false;
                    }
                }
            );
    }
}
