using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A link receives a small change of a large merged row as a delta, or else the whole row.</summary>
public sealed class DeltaLinkTests
{
    private const string Definition = """{"sites":["eu","us"],"conflicts":"merge"}""";

    [Fact]
    public async Task Changes_of_a_large_row_travel_as_deltas()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var received = await ReceivedChanges.StartAsync(eu);
        await ShareLargeRowAsync(eu, us, received);

        for (var number = 1; number <= 8; number++)
        {
            await eu.SetAsync("k", Row(number));
            await us.SeesAsync("k", Row(number));
        }

        Assert.True(received.Deltas > received.LargeRows);
    }

    [Fact]
    public async Task Link_without_the_base_requests_the_whole_row_and_then_deltas_again()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var received = await ReceivedChanges.StartAsync(eu);
        await ShareLargeRowAsync(eu, us, received);
        await PartAsync(eu, us);
        await eu.SetAsync("k", Row(0).Insert(1, "\"eu\":1,"));
        for (var number = 1; number <= 20; number++)
        {
            await us.SetAsync("k", Row(number));
        }

        var wholeBefore = received.LargeRows;

        await us.WriteAsync("PUT", "/v1/sites/eu", received.Urls);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));

        await us.SeesAsync("k", Row(20).Insert(1, "\"eu\":1,"));
        Assert.True(received.LargeRows > wholeBefore);
        await MeetAsync(eu, us);
        var deltasBefore = received.Deltas;
        await eu.SetAsync("k", Row(21));
        await us.SeesAsync("k", Row(21));
        Assert.True(received.Deltas > deltasBefore);
    }

    [Fact]
    public async Task Large_row_that_comes_back_unchanged_is_not_logged_again()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var received = await ReceivedChanges.StartAsync(eu);
        await ShareAsync(Definition, eu, us);
        await PartAsync(eu, us);
        await us.SetAsync("k", Row(0));
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));
        await eu.SeesAsync("k", Row(0));
        var logged = new ConcurrentQueue<int>();
        us.Consensus.Proposing = transaction => logged.Enqueue(transaction.Length);

        // A link that resumes also requests the rows that its own site has written.
        await us.WriteAsync("PUT", "/v1/sites/eu", received.Urls);
        await MeetAsync(eu, us);

        Assert.InRange(received.LargeRows, 1, int.MaxValue);
        Assert.InRange(logged.Max(), 1, Row(0).Length / 2);
    }

    [Fact, Long]
    public async Task Transaction_whose_deltas_expand_beyond_a_chunk_arrives_whole()
    {
        const int Rows = 40;
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var received = await ReceivedChanges.StartAsync(eu);
        await ShareLargeRowAsync(eu, us, received);
        for (var at = 0; at < Rows; at++)
        {
            await eu.SetAsync($"r{at}", Row(0, length: 500_000));
        }

        await MeetAsync(eu, us);
        var patches = Enumerable
            .Range(0, Rows)
            .Select(static at => Encoding.UTF8.GetBytes($"r{at}"))
            .Select(static key => new Operation.Patch("t", key, """{"n":1}"""u8.ToArray(), MustExist: true));

        // A request may not parse so much.
        await ProposeAsync(eu, [.. patches]);

        await us.SeesAsync("r0", Row(1, length: 500_000));
        var rows = us.RowsOf().FindAll(static row => row.Key.Span[0] == 'r');
        Assert.Equal(Rows, rows.Count);
        Assert.Single(rows.DistinctBy(static row => row.Revision));
        Assert.InRange(received.Deltas, Rows, int.MaxValue);
    }

    private static string Row(int number, int length = 20_000) =>
        $$"""{"n":{{number}},"text":"{{new string('x', length)}}"}""";

    private static async Task ShareLargeRowAsync(TestNode eu, TestNode us, ReceivedChanges received)
    {
        await ShareAsync(Definition, eu, us);
        await us.WriteAsync("PUT", "/v1/sites/eu", received.Urls);
        await MeetAsync(eu, us);
        await eu.SetAsync("k", Row(0));
        await MeetAsync(eu, us);
    }

    /// <summary>A proxy in front of a site, which counts the changes in the pages of its log.</summary>
    private sealed class ReceivedChanges(WebApplication proxy, Uri site) : IAsyncDisposable
    {
        private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
        private readonly ConcurrentQueue<SiteChange> _changes = new();

        public string Urls => $$"""{"urls":["{{proxy.Urls.Single()}}"]}""";

        public int Deltas => _changes.Count(static change => change.Kind == SiteChangeKind.Delta);

        public int LargeRows =>
            _changes.Count(static change => change is { Kind: SiteChangeKind.Row, Record.Length: > 10_000 });

        public static async Task<ReceivedChanges> StartAsync(TestNode site)
        {
            var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
            builder.WebHost.UseKestrelCore().ConfigureKestrel(static server => server.Listen(IPAddress.Loopback, 0));
            var proxy = builder.Build();
            var received = new ReceivedChanges(proxy, site.Self.Url);
            proxy.Run(received.ForwardAsync);
            await proxy.StartAsync(TestContext.Current.CancellationToken);
            return received;
        }

        public async ValueTask DisposeAsync()
        {
            _http.Dispose();
            await proxy.DisposeAsync();
        }

        private async Task ForwardAsync(HttpContext http)
        {
            var url = new Uri(site, $"{http.Request.Path}{http.Request.QueryString}");
            using var request = new HttpRequestMessage(HttpMethod.Get, url);
            request.Headers.TryAddWithoutValidation("Accept", http.Request.Headers.Accept.ToString());
            using var response = await _http.SendAsync(request, http.RequestAborted);
            var body = await response.Content.ReadAsByteArrayAsync(http.RequestAborted);
            if (response.IsSuccessStatusCode && http.Request.Query.ContainsKey("from"))
            {
                SiteChange.ReadAll(SitePage.Read(body).Changes).ToList().ForEach(_changes.Enqueue);
            }

            http.Response.StatusCode = (int)response.StatusCode;
            http.Response.ContentType = response.Content.Headers.ContentType?.MediaType;
            await http.Response.Body.WriteAsync(body, http.RequestAborted);
        }
    }
}
