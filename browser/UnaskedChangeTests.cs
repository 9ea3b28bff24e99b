using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>The console stores what was typed, and asks before it takes something away.</summary>
public sealed class UnaskedChangeTests
{
    [Fact]
    public async Task Fewer_replicas_need_a_yes_and_a_month_is_no_minute()
    {
        await using var stage = await Stage.OpenAsync();
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{"n":3}}""");
        var before = await stage.ReadAsync("/v1/tables/carts");
        await stage.ShowAsync(stage.Leader, "tables");
        await Expect(page.Locator("tbody")).ToContainTextAsync("sharded: 3 replicas of each row");
        await stage.ShowAsync(stage.Leader, "table/carts");

        await page.Locator("#term-n").FillAsync("1");
        await stage.PressAsync("Save the definition");
        await Expect(page.Locator("dialog")).ToContainTextAsync("1 replica instead of 3");
        await page.Keyboard.PressAsync("Escape");

        await page.Locator("#term-n").FillAsync("");
        await stage.PressAsync("Save the definition");
        await Expect(page.Locator("main .notice.bad")).ToContainTextAsync("sharded");

        await page.Locator("#term-n").FillAsync("3");
        await page.Locator("#term-ttl").FillAsync("1M");
        await stage.PressAsync("Save the definition");
        await Expect(page.Locator("main .notice.bad")).ToContainTextAsync("ttl");
        Assert.Equal(before, await stage.ReadAsync("/v1/tables/carts"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Quota_may_have_a_fraction_of_a_unit()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.ShowAsync(stage.Leader, "table/kv");

        await stage.Page.GetByLabel("Quota of bytes").FillAsync("1.5GiB");
        await stage.PressAsync("Save the definition");

        await stage.SaysAsync("Saved the definition");
        Assert.Contains("\"maxBytes\":1610612736", await stage.ReadAsync("/v1/tables/kv"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Shared_row_without_an_expiry_is_saved_without_a_question()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/eu", """{"own":true}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/seats", """{"sites":["eu","us"]}""");
        await stage.PutAsync("7", "{}", "seats");
        await stage.ShowAsync(stage.Leader, "row/seats/7");
        await Expect(stage.Page.Locator("#value")).ToHaveValueAsync("{}");

        await stage.Page.Locator("#value").FillAsync("""{"by":"ada"}""");
        await stage.PressAsync("Save");

        await stage.SaysAsync("Saved");
        Assert.Equal("""{"by":"ada"}""", await stage.ReadAsync("/v1/tables/seats/rows/7"));
        stage.NothingIsWrong();
    }
}
