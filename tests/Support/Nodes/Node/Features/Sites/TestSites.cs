using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using Answer = RaftCluster.Tests.Node.Http.Answer;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Clusters of one node each that share the table <c>t</c>, over their HTTP APIs.</summary>
internal static class TestSites
{
    public const string Table = "/v1/tables/t";

    private const string Conflicts = "/v1/conflicts?table=t";

    private static long _time = SitePageBuilder.Now(TimeProvider.System);

    /// <summary>
    /// Starts a site. One counter gives the entries of all sites their times, so the later write wins.
    /// </summary>
    public static async Task<TestNode> StartAsync(string name, Func<NodeOptions, NodeOptions>? change = null)
    {
        var site = await TestNode.LeaderAsync(options => (change?.Invoke(options) ?? options) with { Site = name });
        site.Consensus.EntryTime = NextTime;
        // The request has the site name itself at once.
        await site.GetAsync("/v1/sites");
        await site.WhenRowsAsync("the site has its name", () => site.RowsOf(SystemTables.Sites).Count > 0);
        return site;
    }

    public static long NextTime() => Interlocked.Add(ref _time, 10);

    /// <summary>Defines the table at the first site, links all, and waits until each has copied it from each.</summary>
    public static async Task ShareAsync(string definition, params TestNode[] sites)
    {
        await sites[0].WriteAsync("PUT", Table, definition);
        await LinkAsync(sites);
        await TestNode.WhenRowsAsync(
            "all sites have copied the table",
            sites,
            () =>
                sites.All(site =>
                {
                    using var rows = site.Store.Read();
                    return SiteRow.ReadAll(rows).Others.All(other => other.Copied.Any(copy => copy.Table == "t"));
                })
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

    /// <summary>The header with which a site of this page format requests a page.</summary>
    public static string AcceptOf(int format) => $"Accept: {SitePage.ContentType}; format={format}";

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

    /// <summary>Makes a site the table's owner, by forcing itself to the front of its sites.</summary>
    public static async Task TakeOwnershipAsync(this TestNode site)
    {
        var (table, self) = (await site.GetAsync(Table), OwnOf(site).Name);
        var sites = string.Join("\",\"", SitesOf(table).Split(' ').OrderBy(name => name != self));
        var quota = table.Json.TryGetProperty("maxRows", out var rows) ? $",\"maxRows\":{rows.GetRawText()}" : "";
        await site.WriteAsync("PUT", $"{Table}?force=true", $$"""{"sites":["{{sites}}"]{{quota}} }""");
    }

    /// <summary>Writes a row of the table; null removes it.</summary>
    public static Task SetAsync(this TestNode site, string key, string? value) =>
        site.WriteAsync(value is null ? "DELETE" : "PUT", $"{Table}/rows/{key}", value);

    /// <summary>Waits for a row of the table; null waits until there is none.</summary>
    public static Task SeesAsync(this TestNode site, string key, string? value) =>
        site.WhenResponseAsync(
            $"the row {key} is {value ?? "absent"}",
            $"{Table}/rows/{key}",
            row => value is null ? row.Status == 404 : row.Text == value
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
    public static async Task<string?> HomeAsync(this TestNode site) => HomeOf(await site.GetAsync(Table));

    /// <summary>The conflicts of the table, as <c>state site value</c>.</summary>
    public static async Task<string[]> ConflictsAsync(this TestNode site) => VersionsOf(await site.GetAsync(Conflicts));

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
        await site.WhenRowsAsync("the site has its new id", () => OwnOf(site).Cluster == TestNode.ClusterId);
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

    /// <summary>Revokes a token, or replaces its secret, as 0.8.0 does: no link carries that.</summary>
    public static Task RevokeWithoutNoticeAsync(TestNode site, string name, bool replaces = false)
    {
        var key = Encoding.UTF8.GetBytes(name);
        var row = Encoding.UTF8.GetBytes($$"""{"role":"write","sha256":"{{new string('f', 64)}}"}""");
        Operation change = replaces
            ? new Operation.Put(SystemTables.Tokens, key, row, SystemTables.ContentType)
            : new Operation.Delete(SystemTables.Tokens, key);
        return ProposeAsync(site, change);
    }

    public static Task HasSitesAsync(TestNode site, string sites) =>
        site.WhenResponseAsync($"the table's sites are '{sites}'", Table, table => SitesOf(table) == sites);

    /// <summary>Waits until a site's definition of the table names no sites.</summary>
    public static Task IsUnsharedAsync(this TestNode site) =>
        site.WhenResponseAsync(
            "the table is not shared",
            Table,
            static table => !table.Json.TryGetProperty("sites", out _)
        );

    /// <summary>Waits until a site has the definition of a table.</summary>
    public static Task HasTableAsync(this TestNode site, string name) =>
        site.WhenResponseAsync($"the table {name} exists", $"/v1/tables/{name}", static table => table.Status == 200);

    /// <summary>Waits until a site knows that this site writes the table's rows.</summary>
    public static Task HasHomeAsync(this TestNode site, string home) =>
        site.WhenResponseAsync($"the home is {home}", Table, table => HomeOf(table) == home);

    /// <summary>Waits until the table's conflicts have this many versions.</summary>
    public static Task HasConflictsAsync(this TestNode site, int versions) =>
        site.WhenResponseAsync(
            $"{versions} versions are in conflict",
            Conflicts,
            page => VersionsOf(page).Length == versions
        );

    /// <summary>Waits until a site has no record of a copy from these sites, as after a departure.</summary>
    public static Task HasNoCopiesAsync(TestNode site, params string[] others) =>
        site.WhenRowsAsync(
            "the records of the copies are gone",
            () =>
            {
                using var rows = site.Store.Read();
                return others.All(other => SiteRow.Read(rows, other)!.Copied.IsEmpty);
            }
        );

    public static async Task<string> SitesAsync(TestNode site) => SitesOf(await site.GetAsync(Table));

    /// <summary>Polls for what is not in the rows, such as the state of a link.</summary>
    public static Task UntilAsync(Func<Task<bool>> holds) => Eventually.HoldsAsync("the sites have got there", holds);

    private static string SitesOf(Answer table) =>
        table.Json.TryGetProperty("sites", out var sites)
            ? string.Join(' ', sites.EnumerateArray().Select(static name => name.GetString()))
            : "";

    private static string? HomeOf(Answer table) => table.Json.GetProperty("home").GetProperty("").GetString();

    private static string[] VersionsOf(Answer page) =>
        [
            .. page
                .Json.GetProperty("items")
                .EnumerateArray()
                .SelectMany(item => item.GetProperty("versions").EnumerateArray())
                .Select(version =>
                    $"{version.GetProperty("state")} {version.GetProperty("site")} {version.GetProperty("value").GetRawText()}"
                ),
        ];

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
