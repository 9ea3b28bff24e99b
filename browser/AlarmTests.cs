using System.Text.Json;
using System.Text.Json.Nodes;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>The console shows all that <c>raftctl doctor</c> warns of.</summary>
public sealed class AlarmTests
{
    [Fact]
    public async Task Sites_and_subscriptions_raise_as_many_alarms_as_doctor_has_warnings()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/eu", """{"own":true}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/orders", """{"sites":["eu","us"]}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/subscriptions/paid", """{"table":"kv"}""");
        await stage.SendAsync(HttpMethod.Post, "/v1/subscriptions/paid/pause", "{}");

        await stage.ShowAsync(stage.Leader);

        var (_, output) = await Stage.RaftctlAsync("doctor", "--json", "-e", stage.Leader.Url);
        using var doctor = JsonDocument.Parse(output);
        var warnings = doctor
            .RootElement.GetProperty("findings")
            .EnumerateArray()
            .Count(finding =>
                finding.GetProperty("severity").GetString() is "warning" or "critical"
                && finding.GetProperty("check").GetString() is not "sync"
            );
        await Expect(stage.Alarms).ToHaveCountAsync(warnings);
        await Expect(stage.Alarms).ToContainTextAsync(["us, which is not linked", "The subscription paid is paused"]);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Sharing_that_ended_by_omission_raises_an_alarm()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var sites = JsonNode.Parse(await stage.ReadAsync("/v1/sites"))!;
        sites["unshared"] = JsonNode.Parse("""[{"table":"orders","at":"2020-01-01T00:00:00Z","implied":true}]""");
        await stage.Page.RouteAsync(
            url => url.Contains("/v1/sites?", StringComparison.Ordinal),
            route => route.FulfillAsync(new() { ContentType = "application/json", Body = sites.ToJsonString() })
        );

        await stage.ShowAsync(stage.Leader);

        await Expect(stage.Page.Locator(".alarm").Filter(new() { HasText = "sharing of orders" })).ToBeVisibleAsync();
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Stalled_disk_is_named_and_its_voter_does_not_count()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var survey = JsonNode.Parse(await stage.ReadAsync("/v1/cluster/nodes?reports=true"))!;
        var view = survey["nodes"]![0]!["view"]!;
        view["diskHealth"] = "stalled";
        view["diskProblem"] = "its disk is stalled";
        await stage.Page.RouteAsync(
            url => url.Contains("/v1/cluster/nodes", StringComparison.Ordinal),
            route => route.FulfillAsync(new() { ContentType = "application/json", Body = survey.ToJsonString() })
        );

        await stage.ShowAsync(stage.Leader);

        await Expect(stage.Alarms).ToContainTextAsync(["0 of 1 voters work", "its disk is stalled"]);
        await Expect(stage.Page.Locator(".node.failing .role")).ToContainTextAsync("disk stalled");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Equal_warnings_of_several_nodes_fold_into_one_line()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var survey = JsonNode.Parse(await stage.ReadAsync("/v1/cluster/nodes?reports=true"))!;
        var nodes = survey["nodes"]!.AsArray();
        nodes[0]!["report"]!["sync"] = JsonNode.Parse("""{"p99Ms":250}""");
        foreach (var id in (string[])["n2", "n3"])
        {
            nodes.Add(nodes[0]!.DeepClone());
            nodes[^1]!["id"] = id;
        }

        await stage.Page.RouteAsync(
            url => url.EndsWith("reports=true", StringComparison.Ordinal),
            route => route.FulfillAsync(new() { ContentType = "application/json", Body = survey.ToJsonString() })
        );

        await stage.ShowAsync(stage.Leader);

        var alarm = stage.Page.Locator(".alarm").Filter(new() { HasText = "Slow disk" });
        await Expect(alarm.Locator("summary")).ToContainTextAsync("and 2 more");
        await Expect(alarm.GetByText("the Raft log on n3")).ToBeHiddenAsync();
        await alarm.Locator("summary").PressAsync("Enter");
        await Expect(alarm.GetByText("the Raft log on n3")).ToBeVisibleAsync();
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Reports_of_the_nodes_raise_their_alarms()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var survey = JsonNode.Parse(await stage.ReadAsync("/v1/cluster/nodes?reports=true"))!;
        var other = survey["nodes"]![0]!.DeepClone();
        survey["nodes"]!.AsArray().Add(other);
        other["id"] = "n2";
        other["clockOffsetMs"] = 3_600_000;
        var report = other["report"]!;
        report["version"] = "0.3.0";
        report["keepRevisions"] = 7;
        report["sync"] = JsonNode.Parse("""{"p99Ms":250}""");
        report["certificate"] = JsonNode.Parse(
            """{"notBefore":"2020-01-01T00:00:00Z","notAfter":"2021-01-01T00:00:00Z"}"""
        );
        report["copies"] = JsonNode.Parse(
            """{"peers":[],"placed":[{"table":"carts","unavailable":2,"warnings":[]}]}"""
        );
        await stage.Page.RouteAsync(
            url => url.EndsWith("reports=true", StringComparison.Ordinal),
            route => route.FulfillAsync(new() { ContentType = "application/json", Body = survey.ToJsonString() })
        );

        await stage.ShowAsync(stage.Leader);

        string[] said =
        [
            "The clocks of n1 and n2",
            "Versions differ",
            "--keep-revisions differ",
            "fsync latency of the Raft log on n2",
            "The certificate of n2 is valid only",
            "2 partitions of carts",
        ];
        foreach (var text in said)
        {
            await Expect(stage.Page.Locator(".alarm").Filter(new() { HasText = text })).ToBeVisibleAsync();
        }

        stage.NothingIsWrong();
    }
}
