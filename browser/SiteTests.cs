namespace RaftCluster.Browser;

/// <summary>Tables that several clusters share.</summary>
public sealed class SiteTests
{
    [Fact]
    public async Task Shared_row_is_edited_and_the_link_is_listed()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/eu", """{"own":true}""");
        // The link points back at this cluster, so it waits.
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/us", $$"""{"urls":["{{stage.Leader.Url}}"]}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/orders", """{"sites":["eu","us"]}""");
        await stage.ShowAsync(stage.Leader, "new/orders");
        await page.Locator("#key").FillAsync("42");
        await page.GetByRole(AriaRole.Button, new() { Name = "Create" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version1");

        await page.Locator("#value").FillAsync("""{"items":["tea"]}""");
        await page.GetByRole(AriaRole.Button, new() { Name = "Save" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version2");

        await page.GetByRole(AriaRole.Link, new() { Name = "Sites" }).ClickAsync();
        await Assertions.Expect(page.Locator(".members tbody th")).ToHaveTextAsync("us");
        await Assertions.Expect(page.Locator("td[data-name=State]")).ToContainTextAsync("stalled: ");
        await Assertions.Expect(page.Locator("td[data-name=Tables]")).ToHaveTextAsync("orders");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Row_whose_home_is_another_site_is_saved_and_keeps_its_expiry()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await using var home = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/eu", """{"own":true}""");
        await home.SendAsync(HttpMethod.Put, "/v1/sites/us", """{"own":true}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/sites/us", $$"""{"urls":["{{home.Leader.Url}}"]}""");
        await home.SendAsync(HttpMethod.Put, "/v1/sites/eu", $$"""{"urls":["{{stage.Leader.Url}}"]}""");
        await home.SendAsync(
            HttpMethod.Put,
            "/v1/tables/seats",
            """{"sites":["us","eu"],"conflicts":"home","home":{"":"us"}}"""
        );
        while (
            (await Stage.RaftctlAsync("row", "put", "seats", "7", "{}", "--ttl", "1h", "-e", stage.Leader.Url)).Code
            != 0
        )
        {
            // The table is still on its way to this site.
            await Task.Delay(50, Stage.Cancellation);
        }

        using var before = System.Text.Json.JsonDocument.Parse(await home.ReadAsync("/v1/tables/seats/rows"));
        var lease = $"\"lease\":{before.RootElement.GetProperty("items")[0].GetProperty("lease")},";
        await stage.ShowAsync(stage.Leader, "row/seats/7");
        await Assertions.Expect(stage.Page.Locator(".facts")).ToContainTextAsync("with lease");
        await stage.Page.Locator("#value").FillAsync("""{"by":"ada"}""");
        await stage.PressAsync("Save");
        await stage.SaysAsync("Saved");

        var rows = await home.ReadAsync("/v1/tables/seats/rows");
        Assert.All(["\"by\":\"ada\"", lease], part => Assert.Contains(part, rows, StringComparison.Ordinal));
        stage.NothingIsWrong();
    }
}
