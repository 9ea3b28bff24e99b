using System.Text.Json;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Pages show what other clients have changed since they were opened.</summary>
public sealed class FreshnessTests
{
    private const string Age = """{"name":"age","type":"number"}""";
    private const string Town = """{"name":"town","type":"string","default":"Oslo"}""";

    [Fact]
    public async Task Column_and_index_of_another_client_are_in_search_and_export()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await DefineAsync(stage, Age);
        await stage.PutAsync("ann", """{"age":30}""", "users");
        await stage.ShowAsync(stage.Leader, "rows/users");
        await Expect(page.Locator("#total")).ToHaveTextAsync("1 row");

        await DefineAsync(stage, Age, Town);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/users/indexes/ages", """{"columns":["age"]}""");

        var download = await page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Export CSV"));
        var lines = await File.ReadAllLinesAsync(await download.PathAsync(), Stage.Cancellation);
        Assert.Equal(["key,age,town", "ann,30,Oslo"], lines);
        await Expect(page.Locator("#outcome")).ToContainTextAsync("Exported 1 row");
        string index;
        do
        {
            index = await stage.ReadAsync("/v1/tables/users/indexes/ages");
        } while (index.Contains("\"building\"", StringComparison.Ordinal));

        await stage.PressAsync("Search");
        await Expect(page.Locator("#order option[value=ages]")).ToHaveCountAsync(1);
        await Expect(page.Locator("td[data-name=town]")).ToContainTextAsync("Oslo");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Row_is_brought_back_without_its_ttl_and_a_dropped_column()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (page, dialog) = (stage.Page, stage.Page.GetByRole(AriaRole.Dialog));
        await DefineAsync(stage, Age, Town);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/users/rows/ann?ttl=1h", """{"age":30,"town":"Bern"}""");
        await stage.SendAsync(HttpMethod.Delete, "/v1/tables/users/rows/ann", "");
        await stage.ShowAsync(stage.Leader, "row/users/ann");
        await Expect(page.Locator("#outcome")).ToContainTextAsync("There is no such row");
        await stage.PressAsync("Show the history");
        var dropped = await Stage.RaftctlAsync("table", "drop-column", "users", "town", "-e", stage.Leader.Url);
        Assert.True(dropped.Code == 0, dropped.Output);

        await page.GetByRole(AriaRole.Button, new() { Name = "Bring back" }).ClickAsync();

        await Expect(dialog).ToContainTextAsync("The row comes back without town");
        await Expect(dialog).ToContainTextAsync("had a ttl or a lease, which is not restored");
        await stage.PressAsync("Bring it back");
        await stage.SaysAsync("Saved as revision");
        await Expect(page.Locator("#value")).ToHaveValueAsync("{\n  \"age\": 30\n}");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Feed_drops_other_tables_and_notes_one_until_it_is_created()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (page, events) = (stage.Page, stage.Page.Locator(".events > li"));
        var revision = await stage.PutAsync("a", "b");
        await stage.ShowAsync(stage.Leader, $"changes?from={revision}");
        await Expect(events).ToContainTextAsync(["kv / a"]);

        await page.Locator("#feed-table").FillAsync("users");
        await page.Locator("#feed-table").BlurAsync();

        await Expect(page.Locator("#outcome")).ToContainTextAsync("There is no table users.");
        await Expect(events).ToHaveCountAsync(0);
        await DefineAsync(stage, Age);
        await Expect(page.Locator("#outcome")).ToBeEmptyAsync();
        await stage.PutAsync("ann", """{"age":30}""", "users");
        await Expect(events).ToContainTextAsync(["users / ann"]);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Lease_shows_new_keys_in_the_list_and_in_the_open_dialog()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var dialog = stage.Page.GetByRole(AriaRole.Dialog);
        await stage.SendAsync(HttpMethod.Post, "/v1/leases", """{"ttl":"1h"}""");
        var id = JsonElement.Parse(await stage.ReadAsync("/v1/leases")).GetProperty("items")[0].GetProperty("id");
        await stage.ShowAsync(stage.Leader, "leases");
        await stage.PressAsync($"Revoke: lease {id}");
        await Expect(dialog).ToContainTextAsync("0 rows and 0 locks");

        await stage.SendAsync(HttpMethod.Put, $"/v1/kv/svc?lease={id}", "up");

        await Expect(dialog).ToContainTextAsync("1 row and 0 locks");
        await Expect(stage.Page.Locator("td[data-name='Keys and locks']")).ToHaveTextAsync("kv/svc");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Late_response_to_a_reload_does_not_replace_a_newer_one()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var value = stage.Page.Locator("#value");
        await stage.PutAsync("a", "old");
        await stage.ShowAsync(stage.Leader, "row/kv/a");
        await Expect(value).ToHaveValueAsync("old");
        var held = new TaskCompletionSource<(IRoute Route, IAPIResponse Response)>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        await stage.Page.RouteAsync(
            static url => url.Contains("/v1/kv/a?", StringComparison.Ordinal),
            async route =>
            {
                if (held.Task.IsCompleted)
                {
                    await route.ContinueAsync();
                    return;
                }

                held.SetResult((route, await route.FetchAsync()));
            }
        );
        await stage.PressAsync("Reload");
        var late = await held.Task.WaitAsync(Stage.Cancellation);
        await stage.PutAsync("a", "new");
        await stage.PressAsync("Reload");
        await Expect(value).ToHaveValueAsync("new");

        await late.Route.FulfillAsync(new() { Response = late.Response });

        // A save succeeds only if the editor is based on the newest version.
        await value.FillAsync("mine");
        await stage.PressAsync("Save");
        await stage.SaysAsync("Saved as revision");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Definition_of_a_subscription_follows_until_it_is_touched()
    {
        const string path = "/v1/subscriptions/s";
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var definition = stage.Page.Locator("#definition");
        await stage.SendAsync(HttpMethod.Put, path, """{"table":"kv","retries":["7s"]}""");
        await stage.ShowAsync(stage.Leader, "subscription/s");
        await Expect(stage.Page.Locator(".code pre")).ToContainTextAsync("7s");

        await stage.SendAsync(HttpMethod.Put, path, """{"table":"kv","retries":["9s"]}""");

        await Expect(stage.Page.Locator(".code pre")).ToContainTextAsync("9s");
        await definition.FillAsync("""{"table":"kv"}""");
        await stage.SendAsync(HttpMethod.Put, path, """{"table":"kv","retries":["8s"]}""");
        await stage.SendAsync(HttpMethod.Post, $"{path}/pause", "{}");
        await Expect(stage.Page.GetByRole(AriaRole.Button, new() { Name = "Resume: s" })).ToBeVisibleAsync();
        await Expect(definition).ToHaveValueAsync("""{"table":"kv"}""");
        await stage.PressAsync("Save the definition");
        await stage.SaysAsync("Changed meanwhile");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Definition_of_a_table_and_its_index_form_get_a_new_column()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await DefineAsync(stage, Age);
        await stage.ShowAsync(stage.Leader, "table/users");
        await page.GetByLabel("Index name").FillAsync("begun");

        await DefineAsync(stage, Age, Town);

        await Expect(page.GetByLabel("Column name").Last).ToHaveValueAsync("town");
        await Expect(page.Locator("#index-column-0 option[value=town]")).ToHaveCountAsync(1);
        await Expect(page.GetByLabel("Index name")).ToHaveValueAsync("begun");
        stage.NothingIsWrong();
    }

    private static Task DefineAsync(Stage stage, params string[] columns) =>
        stage.SendAsync(HttpMethod.Put, "/v1/tables/users", $$"""{"columns":[{{string.Join(',', columns)}}]}""");
}
