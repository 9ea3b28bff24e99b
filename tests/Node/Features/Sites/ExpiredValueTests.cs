using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A site keeps the value of an expired write until all sites have that write, and then erases it.</summary>
public sealed class ExpiredValueTests
{
    private const string Patch = "Content-Type: application/merge-patch+json";

    [Theory, Long]
    [InlineData("\"newest\"")]
    [InlineData("\"merge\"")]
    [InlineData(
        """
            "home","home":{"":"eu"}
            """
    )]
    public async Task Session_that_is_kept_alive_survives_a_compaction(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":{{rule}}}""", eu, us);
        await MeetAsync(eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        await PartAsync(eu, us);
        await eu.WriteAsync("PATCH", $"{Table}/rows/k", """{"n":1}""", Patch);
        await eu.WriteAsync("DELETE", LeaseOf(eu));
        await us.WriteAsync("PUT", LeaseOf(us));
        await eu.WriteAsync("PUT", "/v1/kv/later", "1");
        await eu.Consensus.ProposeAsync(
            EntryCodec.EncodeTransaction(Compaction.Of(eu.Store.Applied.Revision)),
            default,
            TestContext.Current.CancellationToken
        );

        await LinkAsync(eu, us);

        await us.SeesAsync("k", """{"n":1}""");
        await eu.SeesAsync("k", """{"n":1}""");
        Assert.Empty(await us.WarningsAsync());
    }

    [Fact, Long]
    public async Task Expired_value_of_a_row_that_stays_is_erased_once_it_is_confirmed()
    {
        await using var eu = await StartAsync("eu", SweepOften);
        await using var us = await StartAsync("us", SweepOften);
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await PartAsync(eu, us);
        await us.SetAsync("k", """{"n":1}""");
        await eu.SetAsync("k?ttl=1h", """{"n":2}""");
        await eu.WriteAsync("DELETE", LeaseOf(eu));
        Assert.Single(RecordOf(eu).BeforeExpiry);

        await LinkAsync(eu, us);
        await MeetAsync(eu, us);

        await TestNode.WhenRowsAsync(
            "the value is erased",
            [eu, us],
            () => RecordOf(eu).BeforeExpiry.IsEmpty && RecordOf(us).BeforeExpiry.IsEmpty
        );
        await eu.SeesAsync("k", """{"n":1}""");
    }

    [Theory]
    [InlineData("other", "{}", 5)]
    [InlineData("k", "{", 5)]
    [InlineData("k", "{}", 6)]
    public async Task Invalid_expired_value_from_another_site_is_rejected(string key, string value, long time)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        using var rows = eu.Store.Read();
        var table = eu.Services.Definitions.Find(rows, "t", rows.Position.Revision)!;

        Assert.Single(Parse(Of("k", "{}", 5)).BeforeExpiry);
        Assert.Equal(LinkReason.Malformed, Assert.Throws<LinkException>(() => Parse(Of(key, value, time))).Reason);

        SharedRecord Parse(SharedRecord earlier)
        {
            var record = Of("k", "{}", 5) with { BeforeExpiry = [earlier.ToArray()] };
            var change = new SiteChange(SiteChangeKind.Row, "t", record.ToArray());
            return IncomingChanges.ParseAndValidate(change, table);
        }

        static SharedRecord Of(string key, string value, long time) =>
            new(
                Encoding.UTF8.GetBytes(key),
                RowVersions.Of(
                    VersionVector.Empty,
                    [new RowVersion(Stamp.At(time, 7), false, Encoding.UTF8.GetBytes(value))]
                )
            );
    }

    [Fact]
    public async Task Memory_of_an_expiry_includes_the_value_that_it_keeps()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("k?ttl=1h", $$"""{"text":"{{new string('x', 100_000)}}"}""");

        using var rows = eu.Store.Read();
        var row = Assert.Single(rows.RowsOfLease(eu.RowsOf()[0].Lease));

        Assert.InRange(new LeasedRowMemory(rows).Of(row), 200_000, 210_000);
    }

    private static NodeOptions SweepOften(NodeOptions options) =>
        options with
        {
            SiteBacklog = TimeSpan.FromMinutes(2),
        };

    private static string LeaseOf(TestNode site) => $"/v1/leases/{site.RowsOf()[0].Lease}";

    private static SharedRecord RecordOf(TestNode site)
    {
        using var rows = site.Store.Read();
        return SharedRows.Read(rows, "t", Encoding.UTF8.GetBytes("k"), rows.Position.Revision, baseOrigin: 1);
    }
}
