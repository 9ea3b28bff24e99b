using System.Collections.Concurrent;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Replication.Sites.TestSites;

namespace RaftCluster.Tests.Node.Replication.Sites;

/// <summary>A link receives a small change of a large merged row as a delta, or else the whole row.</summary>
public sealed class DeltaLinkTests
{
    private const string Definition = """{"sites":["eu","us"],"conflicts":"merge"}""";
    private const string LargeRow = $"{TestSites.Table}/rows/k";

    [Theory]
    [InlineData(6, true)]
    [InlineData(5, false)]
    public async Task Only_a_site_with_state_version_6_receives_deltas(int stateVersion, bool hasDeltas)
    {
        using var received = new ReceivedChanges();
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync(
            "us",
            options => options with { StateVersion = stateVersion, Network = received }
        );
        await ShareLargeRowAsync(eu, us);

        for (var number = 1; number <= 8; number++)
        {
            await eu.SetAsync("k", Row(number));
            await us.SeesAsync("k", Row(number));
        }

        Assert.Equal(hasDeltas, received.Deltas > received.LargeRows);
        Assert.Equal(hasDeltas, received.Deltas > 0);
    }

    [Fact]
    public async Task Link_without_the_base_requests_the_whole_row_and_then_deltas_again()
    {
        using var received = new ReceivedChanges();
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { Network = received });
        await ShareLargeRowAsync(eu, us);
        await PartAsync(eu, us);
        await eu.WriteAsync("PATCH", LargeRow, """{"eu":1}""");
        for (var number = 1; number <= 20; number++)
        {
            await us.SetAsync("k", Row(number));
        }

        var wholeBefore = received.LargeRows;

        await LinkAsync(eu, us);

        await us.SeesAsync("k", Row(20).Insert(1, "\"eu\":1,"));
        Assert.True(received.LargeRows > wholeBefore);
        await MeetAsync(eu, us);
        var deltasBefore = received.Deltas;
        await eu.SetAsync("k", Row(21));
        await us.SeesAsync("k", Row(21));
        Assert.True(received.Deltas > deltasBefore);
    }

    [Fact, Long]
    public async Task Transaction_whose_deltas_expand_beyond_a_chunk_arrives_whole()
    {
        const int Rows = 40;
        using var received = new ReceivedChanges();
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { Network = received });
        await ShareLargeRowAsync(eu, us);
        for (var at = 0; at < Rows; at++)
        {
            await eu.SetAsync($"r{at}", Row(0, length: 500_000));
        }

        await MeetAsync(eu, us);
        var patches = Enumerable
            .Range(0, Rows)
            .Select(static at => $$$"""{"op":"patch","table":"t","key":"r{{{at}}}","value":{"n":1}}""");

        await eu.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', patches)}}]}""");

        await us.SeesAsync("r0", Row(1, length: 500_000));
        var rows = us.RowsOf().FindAll(static row => row.Key.Span[0] == 'r');
        Assert.Equal(Rows, rows.Count);
        Assert.Single(rows.DistinctBy(static row => row.Revision));
        Assert.InRange(received.Deltas, Rows, int.MaxValue);
    }

    private static string Row(int number, int length = 20_000) =>
        $$"""{"n":{{number}},"text":"{{new string('x', length)}}"}""";

    private static async Task ShareLargeRowAsync(TestNode eu, TestNode us)
    {
        await ShareAsync(Definition, eu, us);
        await MeetAsync(eu, us);
        await eu.SetAsync("k", Row(0));
        await MeetAsync(eu, us);
    }

    /// <summary>Counts the changes in the pages of the log that a site receives.</summary>
    private sealed class ReceivedChanges() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
    {
        private readonly ConcurrentQueue<SiteChange> _changes = new();

        public int Deltas => _changes.Count(static change => change.Kind == SiteChangeKind.Delta);

        public int LargeRows =>
            _changes.Count(static change => change is { Kind: SiteChangeKind.Row, Record.Length: > 10_000 });

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var response = await base.SendAsync(request, cancellationToken);
            var isOfLog = request.RequestUri!.OriginalString.Contains("&from=", StringComparison.Ordinal);
            if (isOfLog && response.Content.Headers.ContentType?.MediaType == SitePage.ContentType)
            {
                var page = SitePage.Read(await response.Content.ReadAsByteArrayAsync(cancellationToken));
                SiteChange.ReadAll(page.Changes).ToList().ForEach(_changes.Enqueue);
            }

            return response;
        }
    }
}
