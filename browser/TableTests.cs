using System.Text.Json;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Tables are made, changed and dropped; their rows are shown in columns and folders.</summary>
public sealed class TableTests
{
    [Fact]
    public async Task Table_is_made_changed_and_dropped_and_keeps_its_digits()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "table");
        await page.GetByLabel("Table name").FillAsync("users");
        await AddColumnAsync(stage, "name", "string", "7");
        await AddColumnAsync(stage, "id", "number", "12345678901234567890.10");
        await page.GetByLabel("Quota of bytes").FillAsync("2 KiB");
        await stage.PressAsync("Create the table");
        await Expect(page.Locator("#rows")).ToContainTextAsync("users has no rows");

        await stage.PutAsync("ada", """{"name":"a\u202Eb"}""", "users");
        await stage.PressAsync("Search");
        await Expect(page.Locator("td[data-name=id]")).ToHaveTextAsync("12345678901234567890.10");
        await Expect(page.Locator("td[data-name=name]")).ToHaveTextAsync(@"a\u202eb");

        await page.GetByRole(AriaRole.Link, new() { Name = "Definition" }).ClickAsync();
        await AddColumnAsync(stage, "admin", "boolean", "false");
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Saved the definition");
        var saved = await stage.ReadAsync("/v1/tables/users");
        Assert.All(
            ["\"default\":\"7\"", "\"default\":12345678901234567890.10", "\"default\":false", "\"maxBytes\":2048"],
            part => Assert.Contains(part, saved, StringComparison.Ordinal)
        );

        await page.GetByLabel("Quota of rows").FillAsync("5");
        await stage.SendAsync(
            HttpMethod.Put,
            "/v1/tables/users",
            saved.Replace("2048", "4096", StringComparison.Ordinal)
        );
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Changed meanwhile");
        Assert.DoesNotContain("maxRows", await stage.ReadAsync("/v1/tables/users"), StringComparison.Ordinal);
        await stage.PressAsync("Take theirs, drop mine");
        await Expect(page.GetByLabel("Quota of bytes")).ToHaveValueAsync("4096");

        await stage.ShowAsync(stage.Leader, "tables");
        await stage.PressAsync("Drop: users");
        await Expect(page.GetByRole(AriaRole.Button, new() { Name = "Drop the table" })).ToBeDisabledAsync();
        await page.Keyboard.TypeAsync("users\n");
        await Expect(page.Locator("tbody th")).ToHaveTextAsync(["kv"]);
        await stage.SaysAsync("Dropped users.");

        await stage.ShowAsync(stage.Leader, "table/kv");
        await page.GetByLabel("Quota of rows").FillAsync("1,000");
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Saved the definition of kv");
        Assert.Contains("\"maxRows\":1000", await stage.ReadAsync("/v1/tables/kv"), StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Shared_and_leaderless_tables_are_made_and_changed()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "table");
        await page.GetByLabel("Table name").FillAsync("stock");
        await page.Locator("[value=leaderless]").CheckAsync();
        await page.Locator("#conflicts").SelectOptionAsync("merge");
        await page.Locator("#term-ttl").FillAsync("30m");
        await AddColumnAsync(stage, "count", "number", "0");
        await page.GetByLabel("Merged as").SelectOptionAsync("sum");
        await stage.PressAsync("Create the table");
        await page.GetByRole(AriaRole.Link, new() { Name = "Definition" }).ClickAsync();
        await page.Locator("#term-w").FillAsync("All");
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Saved");
        var stock = await stage.ReadAsync("/v1/tables/stock");
        Assert.All(
            ["\"merge\":\"sum\"", "\"w\":\"all\"", "\"ttl\":\"30m\""],
            part => Assert.Contains(part, stock, StringComparison.Ordinal)
        );

        await stage.ShowAsync(stage.Leader, "table");
        await page.GetByLabel("Table name").FillAsync("orders");
        await page.Locator("[value=shared]").CheckAsync();
        await page.Locator("#own-site").FillAsync("eu");
        await page.Locator("#sites").FillAsync("eu, us");
        await page.Locator("#conflicts").SelectOptionAsync("home");
        await page.Locator("#homes").FillAsync("=eu\nus/ = us\n");
        await stage.PressAsync("Create the table");
        await page.GetByRole(AriaRole.Link, new() { Name = "Definition" }).ClickAsync();
        Assert.Contains("\"us/\":\"us\"", await stage.ReadAsync("/v1/tables/orders"), StringComparison.Ordinal);
        await page.Locator("[value=leader]").CheckAsync();
        await stage.PressAsync("Save the definition");
        await stage.PressAsync("Change it");
        await stage.SaysAsync("Saved");
        Assert.DoesNotContain("sites", await stage.ReadAsync("/v1/tables/orders"), StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Table_with_one_leader_keeps_the_merge_rules_of_its_devices()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(
            HttpMethod.Put,
            "/v1/tables/stock",
            """{"conflicts":"merge","columns":[{"name":"count","type":"number","merge":"sum"}]}"""
        );
        await stage.ShowAsync(stage.Leader, "table/stock");
        await Expect(stage.Page.GetByLabel("Merged as")).ToBeVisibleAsync();
        await stage.Page.GetByLabel("Quota of rows").FillAsync("5");
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Saved");
        var saved = await stage.ReadAsync("/v1/tables/stock");
        Assert.All(
            ["\"merge\":\"sum\"", "\"conflicts\":\"merge\"", "\"maxRows\":5"],
            part => Assert.Contains(part, saved, StringComparison.Ordinal)
        );

        await stage.ShowAsync(stage.Leader, "table/stock");
        await stage.Page.GetByLabel("offline devices").UncheckAsync();
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Saved");
        Assert.DoesNotContain("merge", await stage.ReadAsync("/v1/tables/stock"), StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Long_name_of_a_table_leaves_its_actions_in_sight()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, $"/v1/tables/{new string('t', 63)}", """{"maxRows":1000000000000000}""");
        await stage.ShowAsync(stage.Leader, "tables");
        await Expect(stage.Page.GetByRole(AriaRole.Button, new() { Name = "Drop" }))
            .ToBeInViewportAsync(new() { Ratio = 1 });
    }

    [Fact]
    public async Task Folders_are_listed_once_and_only_what_was_shown_is_deleted()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        string[] keys = [.. Enumerable.Range(0, 300).Select(at => $"big/{at}"), "big", "big0", "/x", "é/a/b", "é/c"];
        await stage.SendAsync(
            HttpMethod.Post,
            "/v1/txn",
            JsonSerializer.Serialize(
                new
                {
                    then = keys.Select(key => new
                    {
                        op = "put",
                        key,
                        value = "v",
                    }),
                }
            )
        );
        await stage.ShowAsync(stage.Leader, "rows/kv");
        var names = page.Locator(".rows tbody th");
        await Expect(names).ToHaveTextAsync(["/", "big/", "é/", "big", "big0"]);

        await page.GetByLabel("Select big0").CheckAsync();
        await stage.PutAsync("big0", "newer");
        await stage.PressAsync("Delete 1 row …");
        await stage.PressAsync("Delete them");
        await stage.SaysAsync("Changed meanwhile");
        await Expect(page.Locator("#rows")).ToContainTextAsync("newer");
        await page.GetByLabel("Select big0").CheckAsync();
        await stage.PressAsync("Delete 1 row …");
        await stage.PressAsync("Delete them");
        await Expect(names).ToHaveTextAsync(["/", "big/", "é/", "big"]);
        await stage.SaysAsync("Deleted 1 row.");

        await page.GetByRole(AriaRole.Link, new() { Name = "é/" }).ClickAsync();
        await Expect(names).ToHaveTextAsync(["a/", "c"]);
        await stage.PressAsync("Delete all with this prefix …");
        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("2 rows");
        await stage.PressAsync("Delete them all");
        await stage.SaysAsync("Deleted 2 rows.");
        Assert.Contains("\"count\":302", await stage.ReadAsync("/v1/kv?count=true"), StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    private static async Task AddColumnAsync(Stage stage, string name, string type, string fallback)
    {
        await stage.PressAsync("Add a column");
        await stage.Page.Keyboard.TypeAsync(name);
        var column = stage.Page.Locator(".column").Last;
        await column.Locator("select").First.SelectOptionAsync(type);
        await column.GetByLabel("Default").FillAsync(fallback);
    }
}
