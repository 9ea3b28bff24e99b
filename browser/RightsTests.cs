using System.Collections.Concurrent;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>What the console offers to tokens that may not do everything.</summary>
public sealed class RightsTests
{
    [Theory]
    [InlineData("""{"role":"monitor"}""", "Overview Members Backups Memory Log")]
    [InlineData("""{"role":"read"}""", "Overview Tables Rows Changes Locks Leases Members Backups Memory Log")]
    [InlineData(
        """{"role":"write","on":["kv/app/","carts/ada/","$locks/jobs/"],"without":["monitor","leases"]}""",
        "Tables Rows Conflicts Changes Subscriptions Locks"
    )]
    public async Task Every_page_in_a_tokens_menu_opens_without_a_rejection(string token, string pages)
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        if (token.Contains("carts", StringComparison.Ordinal))
        {
            await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{}}""");
        }

        var forbidden = new ConcurrentQueue<string>();
        page.Response += (_, response) =>
        {
            if (response.Status == 403)
            {
                forbidden.Enqueue(response.Url);
            }
        };
        await stage.SignInAsync(await stage.MakeTokenAsync("web", token));
        await Expect(page.Locator("#menu a:visible")).ToHaveTextAsync(pages.Split(' '));

        foreach (var title in pages.Split(' '))
        {
            await page.Locator("#menu").GetByRole(AriaRole.Link, new() { Name = title, Exact = true }).ClickAsync();
            await Expect(page.Locator("main h1")).ToHaveTextAsync(title);
            var loaded = page.Locator("main :is(tbody td, .empty, .log li, #feed-status:has-text('Following'))");
            await Expect(loaded.First).ToBeVisibleAsync();
            await Expect(page.Locator("main .notice.bad, main .danger:visible")).ToHaveCountAsync(0);
        }

        await stage.ShowAsync(stage.Leader, "tokens");
        await Expect(page.Locator("main")).ToContainTextAsync("Your token may not administer the cluster.");
        Assert.Empty(forbidden);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Limited_token_finds_its_table_and_each_prefix_on_a_phone()
    {
        await using var stage = await Stage.SecureAsync(width: 390);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/orders", "{}");
        await stage.SendAsync(HttpMethod.Put, "/v1/subscriptions/all", """{"table":"orders"}""");
        await stage.PutAsync("eu/1", """{"item":"tea"}""", "orders");
        await stage.PutAsync("us/1", """{"item":"jam"}""", "orders");
        var token = await stage.MakeTokenAsync("shop", """{"role":"write","on":["orders/eu/","orders/us/"]}""");
        await stage.SignInAsync(token, "tables");

        await page.GetByRole(AriaRole.Link, new() { Name = "orders", Exact = true }).ClickAsync();
        await Expect(page.Locator("table.rows")).ToContainTextAsync("tea");
        await page.Locator("#scopes").GetByRole(AriaRole.Link, new() { Name = "orders/us/" }).ClickAsync();
        await Expect(page.Locator("table.rows")).ToContainTextAsync("jam");
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "New row" })).ToBeVisibleAsync();
        Assert.Equal(390, await page.EvaluateAsync<int>("() => document.documentElement.scrollWidth"));

        await stage.ShowAsync(stage.Leader, "rows");
        await Expect(page.Locator("#table option")).ToHaveTextAsync(["orders"]);
        await stage.ShowAsync(stage.Leader, "changes");
        await Expect(page.Locator(".events")).ToContainTextAsync("insert orders / eu/1");
        await stage.ShowAsync(stage.Leader, "subscriptions");
        await Expect(page.Locator(".empty")).ToHaveTextAsync("There is no subscription that your token may see.");
        await stage.ShowAsync(stage.Leader, "leases");
        await Expect(page.Locator(".empty")).ToContainTextAsync("A limited token can’t list leases.");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Reader_sees_a_row_and_a_definition_and_is_offered_no_change()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/users", """{"columns":[{"name":"name","type":"string"}]}""");
        await stage.PutAsync("a", "1");
        await stage.SignInAsync(await stage.MakeTokenAsync("guest", """{"role":"read"}"""), "row/kv/a");

        await Expect(page.Locator("#value")).ToHaveValueAsync("1");
        await Expect(page.Locator("#value")).Not.ToBeEditableAsync();
        await Expect(page.Locator("main button:visible")).ToHaveTextAsync(["Reload", "Download", "Show the history"]);

        await stage.ShowAsync(stage.Leader, "table/users");
        await Expect(page.Locator("#indexes")).ToContainTextAsync("users has no indexes.");
        await Expect(page.Locator("main button:visible")).ToHaveCountAsync(0);
        stage.NothingIsWrong();
    }
}
