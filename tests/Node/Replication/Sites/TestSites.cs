using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Replication.Sites;

/// <summary>Clusters of one node each that share the table <c>t</c>, over their HTTP APIs.</summary>
internal static class TestSites
{
    public const string Table = "/v1/tables/t";

    private static long _time = SitePageBuilder.Now(TimeProvider.System);

    /// <summary>
    /// Starts a site. One counter gives the entries of all sites their times, so the later write wins.
    /// </summary>
    public static async Task<TestNode> StartAsync(string name, Func<NodeOptions, NodeOptions>? change = null)
    {
        var site = await TestNode.LeaderAsync(options => (change?.Invoke(options) ?? options) with { Site = name });
        site.Consensus.EntryTime = () => Interlocked.Add(ref _time, 10);
        // The request has the site name itself at once.
        await site.GetAsync("/v1/sites");
        await UntilAsync(() => Task.FromResult(site.RowsOf(SystemTables.Sites).Count > 0));
        return site;
    }

    /// <summary>Defines the table at the first site, links all, and waits until each has copied it from each.</summary>
    public static async Task ShareAsync(string definition, params TestNode[] sites)
    {
        await sites[0].WriteAsync("PUT", Table, definition);
        await LinkAsync(sites);
        await UntilAsync(() =>
            Task.FromResult(
                sites.All(site =>
                {
                    using var rows = site.Store.Read();
                    return SiteRow.ReadAll(rows).Others.All(other => other.Copied.Any(copy => copy.Table == "t"));
                })
            )
        );
    }

    public static Task LinkAsync(params TestNode[] sites) => PointAsync(sites, isCut: false);

    /// <summary>
    /// Points the links between sites back at themselves. An answer that is on its way is dropped, since the site's row
    /// has changed.
    /// </summary>
    public static Task CutAsync(params TestNode[] sites) => PointAsync(sites, isCut: true);

    /// <summary>Cuts two sites, and waits out the requests under way, which would still bring definitions.</summary>
    public static async Task PartAsync(TestNode one, TestNode other)
    {
        await CutAsync(one, other);
        await UntilAsync(async () =>
            await one.WhyItWaitsAsync(other) is not null && await other.WhyItWaitsAsync(one) is not null
        );
    }

    /// <summary>Why a site's link to another one waits; null when it does not.</summary>
    public static async Task<string?> WhyItWaitsAsync(this TestNode site, TestNode other) =>
        (await site.GetAsync("/v1/sites"))
            .Json.GetProperty("items")
            .EnumerateArray()
            .Single(link => link.GetProperty("name").GetString() == OwnOf(other).Name)
            .GetProperty("waits")
            .GetString();

    /// <summary>Waits until a site's link to another one waits, and says so with these words.</summary>
    public static Task SaysAsync(TestNode site, TestNode other, string words) =>
        UntilAsync(async () => (await site.WhyItWaitsAsync(other))?.Contains(words, StringComparison.Ordinal) == true);

    public static string UrlsOf(TestNode site) =>
        $$"""{"urls":["{{site.Self.Url.GetLeftPart(UriPartial.Authority)}}"]}""";

    public static async Task WriteAsync(
        this TestNode site,
        string verb,
        string target,
        string? body = null,
        params string[] headers
    )
    {
        var answer = await site.SendAsync(verb, target, body, [.. headers, "Raft-Wait: 60s"]);
        Assert.True(answer.Status is 200 or 201, answer.Text);
    }

    /// <summary>Writes a row of the table; null removes it.</summary>
    public static Task SetAsync(this TestNode site, string key, string? value) =>
        site.WriteAsync(value is null ? "DELETE" : "PUT", $"{Table}/rows/{key}", value);

    /// <summary>Waits for a row of the table; null waits until there is none.</summary>
    public static Task SeesAsync(this TestNode site, string key, string? value) =>
        UntilAsync(async () =>
            await site.GetAsync($"{Table}/rows/{key}") is var row
            && (value is null ? row.Status == 404 : row.Text == value)
        );

    /// <summary>
    /// Waits until each of two sites has all that the other has written, and what followed from that.
    /// </summary>
    public static async Task MeetAsync(TestNode one, TestNode other)
    {
        foreach (var (from, to) in new[] { (one, other), (other, one), (one, other) })
        {
            var key = $"~{Interlocked.Add(ref _time, 10)}";
            await from.SetAsync(key, "{}");
            await to.SeesAsync(key, "{}");
            await from.SetAsync(key, null);
            await to.SeesAsync(key, null);
        }
    }

    /// <summary>
    /// Waits until the link to the first other site waits for a reason, and says so with these words.
    /// </summary>
    public static Task WaitsAsync(this TestNode site, string reason, string words, params string[] headers) =>
        UntilAsync(async () =>
            await site.LinkStateAsync(headers) is var link
            && link.GetProperty("reason").GetString() == reason
            && link.GetProperty("waits").GetString()!.Contains(words, StringComparison.Ordinal)
        );

    public static async Task<JsonElement> LinkStateAsync(this TestNode site, params string[] headers) =>
        (await site.GetAsync("/v1/sites", headers)).Json.GetProperty("items")[0];

    public static async Task<string[]> WarningsAsync(this TestNode site) =>
        [
            .. (await site.GetAsync("/v1/sites"))
                .Json.GetProperty("warnings")
                .EnumerateArray()
                .Select(static warning => warning.GetString()!),
        ];

    /// <summary>The site that writes the table's rows, as a site knows it.</summary>
    public static async Task<string?> HomeAsync(this TestNode site) =>
        (await site.GetAsync(Table)).Json.GetProperty("home").GetProperty("").GetString();

    /// <summary>The conflicts of the table, as <c>state site value</c>.</summary>
    public static async Task<string[]> ConflictsAsync(this TestNode site) =>
        [
            .. (await site.GetAsync("/v1/conflicts?table=t"))
                .Json.GetProperty("items")
                .EnumerateArray()
                .SelectMany(item => item.GetProperty("versions").EnumerateArray())
                .Select(version =>
                    $"{version.GetProperty("state")} {version.GetProperty("site")} {version.GetProperty("value").GetRawText()}"
                ),
        ];

    public static List<Row> RowsOf(this TestNode site, string table = "t")
    {
        using var rows = site.Store.Read();
        return [.. rows.Range(table, KeyRange.All, rows.Position.Revision)];
    }

    public static OwnSite OwnOf(TestNode site)
    {
        using var rows = site.Store.Read();
        return OwnSite.Read(rows)!;
    }

    /// <summary>All that a site has, as a copy of its folder would.</summary>
    public static List<Operation> Replayable(TestNode site) =>
        [
            .. new[]
            {
                SystemTables.Sites,
                SystemTables.Lineages,
                SystemTables.Tables,
                SystemTables.Versions,
                "t",
            }.SelectMany(table =>
                site.RowsOf(table).Select(row => new Operation.Put(table, row.Key, row.Value, row.ContentType))
            ),
        ];

    /// <summary>Starts the site <c>us</c> with what it had earlier.</summary>
    public static async Task<TestNode> SetBackAsync(List<Operation> rows)
    {
        var site = await StartAsync("us");
        await ProposeAsync(site, [.. rows]);
        // A real node takes no request before a restored site has its new id.
        await UntilAsync(() => Task.FromResult(OwnOf(site).Cluster == TestNode.ClusterId));
        return site;
    }

    public static async Task ProposeAsync(TestNode site, params Operation[] operations) =>
        Assert.IsType<Proposal.Done>(
            await site.Consensus.ProposeAsync(
                EntryCodec.EncodeTransaction(Transaction.Of(operations)),
                Durability.Quorum,
                TestContext.Current.CancellationToken
            )
        );

    public static Task HasSitesAsync(TestNode site, string sites) =>
        UntilAsync(async () => await SitesAsync(site) == sites);

    /// <summary>Waits until a site has no record of a copy from these sites, as after a departure.</summary>
    public static Task HasNoCopiesAsync(TestNode site, params string[] others) =>
        UntilAsync(() =>
        {
            using var rows = site.Store.Read();
            return Task.FromResult(others.All(other => SiteRow.Read(rows, other)!.Copied.IsEmpty));
        });

    public static async Task<string> SitesAsync(TestNode site) =>
        (await site.GetAsync(Table)).Json.TryGetProperty("sites", out var sites)
            ? string.Join(' ', sites.EnumerateArray().Select(static name => name.GetString()))
            : "";

    public static Task UntilAsync(Func<Task<bool>> holds) =>
        Eventually.HoldsAsync("the sites have got there", TimeSpan.FromMinutes(1), holds);

    private static async Task PointAsync(TestNode[] sites, bool isCut)
    {
        foreach (var other in sites)
        {
            var name = (await other.GetAsync("/v1/sites")).Json.GetProperty("name").GetString();
            foreach (var site in sites.Where(site => site != other))
            {
                await site.WriteAsync("PUT", $"/v1/sites/{name}", UrlsOf(isCut ? site : other));
            }
        }
    }
}
