namespace RaftCluster.Browser;

/// <summary>Tables without a leader, which have no conditional writes.</summary>
public sealed class CopyTests
{
    [Fact]
    public async Task A_row_is_created_changed_and_deleted_and_the_copies_are_shown()
    {
        await using var stage = await Stage.OpenAsync();
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        await stage.ShowAsync(stage.Leader, "new/carts");
        await page.Locator("#key").FillAsync("42");
        await page.GetByRole(AriaRole.Button, new() { Name = "Create" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version1");

        await page.Locator("#value").FillAsync("""{"items":["tea"]}""");
        await page.Locator("#quorum").SelectOptionAsync("all");
        await page.Locator("#ttl").FillAsync("30m");
        await page.GetByRole(AriaRole.Button, new() { Name = "Save" }).ClickAsync();
        await Assertions.Expect(page.Locator("#outcome")).ToContainTextAsync("version 2, on 3 of 3 disks.");
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version2");
        await Assertions.Expect(page.Locator("#outcome")).Not.ToContainTextAsync("other versions");

        await page.GetByRole(AriaRole.Button, new() { Name = "Delete" }).ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Delete the row" }).ClickAsync();
        await Assertions.Expect(page.Locator("#outcome")).ToContainTextAsync("Deleted");
        await page.GetByRole(AriaRole.Link, new() { Name = "Back to the rows" }).ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Compare and repair" }).ClickAsync();
        await Assertions.Expect(page.Locator("#copies tbody tr")).ToHaveCountAsync(3);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Write_that_the_browser_sends_twice_counts_once()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(
            HttpMethod.Put,
            "/v1/tables/stock",
            """{"leaderless":{},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}"""
        );
        stage.Expected.Add("504");
        await page.RouteAsync(
            "**/v1/tables/stock/rows{,/*}",
            async route =>
            {
                if (route.Request.Method != "GET")
                {
                    await route.FetchAsync();
                }

                await route.ContinueAsync();
            }
        );
        await stage.ShowAsync(stage.Leader, "new/stock");
        await Assertions.Expect(page.Locator("#value")).ToHaveValueAsync("{\n  \"n\": 0\n}");
        await page.Locator("#value").FillAsync("""{"n":10}""");
        await stage.PressAsync("Create");
        await stage.SaysAsync("The outcome is unknown");
        await page.GetByRole(AriaRole.Link, new() { Name = "Look at the row" }).ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Leave" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version1");

        await page.Locator("#value").FillAsync("""{"n":15}""");
        await stage.PressAsync("Save");
        await stage.SaysAsync("The outcome is unknown");

        using var rows = System.Text.Json.JsonDocument.Parse(await stage.ReadAsync("/v1/tables/stock/rows"));
        var row = Assert.Single(rows.RootElement.GetProperty("items").EnumerateArray());
        Assert.Equal(15, row.GetProperty("value").GetProperty("n").GetInt32());
        Assert.Equal(7, Guid.Parse(row.GetProperty("key").GetString()!).Version);
        stage.NothingIsWrong();
    }
}
