using System.Buffers;
using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A transaction of any length goes to another site in parts, and is applied there in one revision.</summary>
public sealed class LongTransactionTests
{
    private const int Rows = 20;

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Short_patches_of_long_rows_arrive_in_one_revision(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);

        await PatchLongRowsAsync(eu);
        await MeetAsync(eu, us);

        Assert.Equal(ValuesOf(eu), ValuesOf(us));
        Assert.Single(us.RowsOf().DistinctBy(static row => row.Revision));
        Assert.Empty(us.RowsOf(SystemTables.Staged));
    }

    [Fact]
    public async Task Parts_of_a_page_are_short_and_have_each_row_once()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        var revision = await PatchLongRowsAsync(eu);
        using var rows = eu.Store.Read();
        var site = SiteRow.Read(rows, "us")!;
        var changes = new SitePageBuilder(
            rows,
            eu.Services.Definitions,
            OwnSite.Read(rows)!,
            site,
            site.Id,
            TimeProvider.System
        );

        List<byte[]> parts = [changes.ReadLog(revision).Changes.ToArray()];
        parts.AddRange(changes.ReadRest(eu.Store).Select(static part => part.ToArray()));

        Assert.All(parts, static part => Assert.InRange(part.Length, 0, 3 << 20));
        Assert.Equal(
            [.. Enumerable.Repeat(SiteChangeKind.Row, Rows), SiteChangeKind.Commit],
            parts.SelectMany(static part => SiteChange.ReadAll(part)).Select(static change => change.Kind)
        );
    }

    [Fact, Long]
    public async Task Long_page_states_its_length_to_a_proxy_that_takes_no_chunks()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        var target = new Uri(eu.Self.Url, $"/v1/sites/us/changes?from={await PatchLongRowsAsync(eu)}");
        using var client = new HttpClient { DefaultRequestVersion = System.Net.HttpVersion.Version10 };
        client.DefaultRequestHeaders.Add("Accept", $"{SitePage.ContentType}; format={SiteFormat.Current}");
        var stop = TestContext.Current.CancellationToken;

        using var answer = await client.GetAsync(target, HttpCompletionOption.ResponseHeadersRead, stop);

        var length = answer.Content.Headers.ContentLength;
        var page = await answer.Content.ReadAsByteArrayAsync(stop);
        Assert.Equal(page.Length, length);
        Assert.Equal(Rows + 1, SiteChange.ReadAll(SitePage.Read(page).Changes).Count());
    }

    [Fact]
    public async Task Link_stages_nothing_again_until_there_is_room_for_its_last_try()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await CutAsync(eu, us);
        var local = new LocalSite(
            us.Consensus,
            us.Store,
            new(),
            TimeProvider.System,
            static (_, weight) => weight > 100 ? "no room" : null
        );
        var (changes, stop) = (new byte[StagedChunks.MaxChunkBytes + 1], TestContext.Current.CancellationToken);

        await local.StageAsync(Site(), new StagedChunks(0, Weight: 100), changes, stop);
        await Assert.ThrowsAsync<LinkException>(() => local.StageAsync(Site(), new(1, Weight: 200), changes, stop));
        var first = Assert.Single(us.RowsOf(SystemTables.Staged));
        await Assert.ThrowsAsync<LinkException>(() => local.StageAsync(Site(), new(0, Weight: 100), changes, stop));
        Assert.Equal(first.Revision, Assert.Single(us.RowsOf(SystemTables.Staged)).Revision);

        await local.ApplyAsync(Site(), default, [], stop);
        Assert.Empty(us.RowsOf(SystemTables.Staged));

        SiteRow Site()
        {
            using var rows = us.Store.Read();
            return SiteRow.Read(rows, "eu")!;
        }
    }

    [Fact]
    public async Task Transaction_that_another_sites_disk_cannot_take_is_rejected()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await PutLongRowsAsync(eu, 2 * Rows);
        var puts = Enumerable.Range(0, 2 * Rows).Select(static row => IndexedTable.PutOf($"{row}", "{}"));
        var replacement = $$"""{"then":[{{string.Join(',', puts)}}]}""";
        await MeetAsync(eu, us);
        us.Consensus.MaxCost = 100 << 20;
        await MeetAsync(eu, us);

        var rejected = await eu.SendAsync("POST", "/v1/txn", replacement);
        Assert.Equal(507, rejected.Status);
        Assert.Contains("the disks of the site us", rejected.Text, StringComparison.Ordinal);

        us.Consensus.MaxCost = null;
        await MeetAsync(eu, us);
        await eu.WriteAsync("POST", "/v1/txn", replacement);
    }

    [Fact]
    public void List_that_is_cut_at_any_bytes_is_joined_again()
    {
        var list = new ArrayBufferWriter<byte>();
        new SiteChange(SiteChangeKind.Row, "table", "record"u8.ToArray()).WriteTo(list);
        SiteChange.Commit.WriteTo(list);
        new SiteChange(SiteChangeKind.Lost, "t", new byte[40]).WriteTo(list);
        for (var length = 1; length <= list.WrittenCount; length++)
        {
            var joiner = new ChangeJoiner();
            var lists = list.WrittenSpan.ToArray().Chunk(length).Select(part => joiner.Add(part, isLast: false));

            Assert.Equal([6, 0, 40], lists.SelectMany(SiteChange.ReadAll).Select(static one => one.Record.Length));
        }

        var cutShort = new ChangeJoiner().Add(list.WrittenSpan[..^1], isLast: true);
        Assert.Throws<ExpectationException>(() => SiteChange.ReadAll(cutShort).ToList());
    }

    /// <summary>Proposes the patches directly, because a request may not parse so much.</summary>
    private static async Task<long> PatchLongRowsAsync(TestNode site)
    {
        await PutLongRowsAsync(site, Rows);
        await ProposeAsync(site, [.. Enumerable.Range(0, Rows).Select(static row => PatchOf($"{row}"))]);
        return site.RowsOf()[0].Revision;

        static Operation.Patch PatchOf(string key) =>
            new("t", Encoding.UTF8.GetBytes(key), """{"n":1}"""u8.ToArray(), MustExist: true);
    }

    private static async Task PutLongRowsAsync(TestNode site, int count)
    {
        for (var row = 0; row < count; row++)
        {
            await site.SetAsync($"{row}", $$"""{"text":"{{new string((char)('a' + (row % 26)), 700_000)}}"}""");
        }
    }

    private static IEnumerable<ulong> ValuesOf(TestNode site) =>
        site.RowsOf().Select(static row => System.IO.Hashing.XxHash3.HashToUInt64(row.Value.Span));
}
