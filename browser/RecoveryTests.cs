using System.Text.Json.Nodes;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>A page concludes nothing from a failed read, and drops its warning once the trouble is over.</summary>
public sealed class RecoveryTests
{
    [Fact]
    public async Task Row_that_can_not_be_read_is_not_taken_for_absent()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (page, value, main) = (stage.Page, stage.Page.Locator("#value"), stage.Page.Locator("main"));
        var isBroken = true;
        await stage.PutAsync("a", "old");
        await page.RouteAsync(
            static url => url.Contains("/v1/kv/a?wait=", StringComparison.Ordinal),
            route => isBroken ? route.AbortAsync() : route.ContinueAsync()
        );
        await stage.ShowAsync(stage.Leader, "row/kv/a");
        await Expect(main).ToContainTextAsync("No response: the connection failed");
        await stage.PressAsync("Delete");
        await stage.SaysAsync("has not read the row yet");

        isBroken = false;
        await Expect(value).ToHaveValueAsync("old");
        await Expect(main.Locator(".notice")).ToHaveCountAsync(0);

        isBroken = true;
        await value.FillAsync("first");
        await stage.PressAsync("Save");
        await Expect(main).ToContainTextAsync("No response");
        await stage.SaysAsync("Saved as revision 2");
        await stage.PressAsync("Download");
        await stage.SaysAsync("has not read the row yet");
        await value.FillAsync("second");
        await stage.PressAsync("Save");
        await stage.SaysAsync("Saved as revision 3");
        Assert.Equal("second", await stage.GetAsync("a"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Advice_for_a_backup_without_a_leader_goes_once_there_is_one()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var survey = JsonNode.Parse(await stage.ReadAsync("/v1/cluster/nodes"))!;
        var view = survey["nodes"]![0]!["view"]!;
        view["role"] = "follower";
        view["leader"] = null;
        var hasLeader = false;
        await page.RouteAsync(
            "**/v1/cluster/nodes",
            route =>
                hasLeader
                    ? route.ContinueAsync()
                    : route.FulfillAsync(new() { ContentType = "application/json", Body = survey.ToJsonString() })
        );
        await page.RouteAsync(
            "**/v1/snapshot",
            static route => route.FulfillAsync(new() { Status = 503, Body = """{"code":"no-leader"}""" })
        );
        await stage.SignInAsync(Stage.AdminToken, "backups");
        await Expect(page.Locator("#where")).ToContainTextAsync("no leader");
        await stage.PressAsync("Download");
        await Expect(page.Locator("#outcome")).ToContainTextAsync("Choose “Local backup”");

        hasLeader = true;

        await Expect(page.Locator("#outcome")).ToBeEmptyAsync();
        stage.NothingIsWrong();
    }
}
