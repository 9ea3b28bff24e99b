using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>What the user types survives a slow save and a retry, and can be saved afterwards.</summary>
public sealed class DraftTests
{
    private const string TypedSince = "What you typed since is not saved yet.";

    [Fact]
    public async Task Text_typed_during_a_save_stays_and_is_saved_next()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var value = stage.Page.Locator("#value");
        await stage.PutAsync("a", "old");
        await stage.ShowAsync(stage.Leader, "row/kv/a");
        await Expect(value).ToHaveValueAsync("old");

        await SaveAndTypeOnAsync(stage, "Save", value, "sent", "newer");

        Assert.Equal("sent", await stage.GetAsync("a"));
        await stage.PressAsync("Save");
        await stage.SaysAsync("version 3.");
        Assert.Equal("newer", await stage.GetAsync("a"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Text_typed_before_a_retry_stays_unsaved()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var value = stage.Page.Locator("#value");
        var isBroken = true;
        await stage.PutAsync("a", "old");
        await stage.Page.RouteAsync(
            "**/v1/kv/a",
            route => isBroken && route.Request.Method == "PUT" ? route.AbortAsync() : route.ContinueAsync()
        );
        await stage.ShowAsync(stage.Leader, "row/kv/a");
        await Expect(value).ToHaveValueAsync("old");
        await value.FillAsync("sent");
        await stage.PressAsync("Save");
        await stage.SaysAsync("The outcome is unknown");

        isBroken = false;
        await value.FillAsync("newer");
        await stage.PressAsync("Retry");

        await stage.SaysAsync(TypedSince);
        await Expect(value).ToHaveValueAsync("newer");
        Assert.Equal("sent", await stage.GetAsync("a"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Text_typed_while_a_row_is_created_comes_along_to_its_page()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.ShowAsync(stage.Leader, "new/kv");
        await stage.Page.Locator("#key").FillAsync("a");

        await SaveAndTypeOnAsync(stage, "Create", stage.Page.Locator("#value"), "sent", "newer");

        await Expect(stage.Page.Locator(".facts")).ToContainTextAsync("Version1");
        await stage.PressAsync("Save");
        await stage.SaysAsync("version 2.");
        Assert.Equal("newer", await stage.GetAsync("a"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Definition_of_a_table_and_its_index_form_survive_a_save()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (quota, index) = (stage.Page.Locator("#maxRows"), stage.Page.GetByLabel("Index name"));
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/t", """{"columns":[{"name":"n","type":"number"}]}""");
        await stage.ShowAsync(stage.Leader, "table/t");
        await index.FillAsync("begun");

        await SaveAndTypeOnAsync(stage, "Save the definition", quota, "1111", "2222");

        await stage.PressAsync("Save the definition");
        await Expect(stage.Page.Locator("#outcome")).ToHaveTextAsync("Saved the definition of t.");
        Assert.Contains("\"maxRows\":2222", await stage.ReadAsync("/v1/tables/t"), StringComparison.Ordinal);
        await Expect(index).ToHaveValueAsync("begun");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Definitions_of_a_subscription_and_an_issuer_survive_a_save()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "subscription");
        await page.Locator("#subscription-name").FillAsync("s");
        await SaveAndTypeOnAsync(
            stage,
            "Create",
            page.Locator("#definition"),
            """{"table":"kv"}""",
            """{"table":"kv","on":["delete"]}"""
        );
        await stage.PressAsync("Save the definition");
        await Expect(page.Locator("#outcome")).ToHaveTextAsync("Saved s.");

        await stage.ShowAsync(stage.Leader, "issuers");
        await page.Locator("#issuer-name").FillAsync("shop");
        await SaveAndTypeOnAsync(stage, "Define it", page.Locator("#issuer-definition"), IssuerTests.Definition, "{");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Merge_by_hand_stays_after_somebody_else_resolved_the_conflict()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var merged = stage.Page.GetByLabel("The merged row");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        await stage.PutAsync("42", """{"n":1}""", "carts");
        await stage.PutAsync("42", """{"n":2}""", "carts");
        await stage.ShowAsync(stage.Leader, "conflicts");
        await stage.PressAsync("Merge by hand");
        await merged.FillAsync("""{"n":3}""");

        var other = await stage.Page.Context.NewPageAsync();
        await other.GotoAsync($"{stage.Leader.Url}/ui#/conflicts");
        await other.GetByLabel("Take this: Version 2").ClickAsync();
        await other.GetByRole(AriaRole.Button, new() { Name = "Take it" }).ClickAsync();
        await Expect(other.Locator(".empty")).ToBeVisibleAsync();
        await other.CloseAsync();
        await stage.PressAsync("Save the merged row");

        await Expect(stage.Page.Locator(".version")).ToHaveCountAsync(1);
        await Expect(merged).ToHaveValueAsync("""{"n":3}""");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task New_row_in_a_folder_is_not_named_as_the_folder()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/t", "{}");
        await stage.ShowAsync(stage.Leader, "new/t?prefix=f/");
        await stage.PressAsync("Create");
        await Expect(stage.Page.Locator(".facts")).ToContainTextAsync("Version1");
        Assert.Matches("^f/[0-9a-f-]{36}$", await stage.Page.Locator("h1").InnerTextAsync());

        await stage.ShowAsync(stage.Leader, "new/kv?prefix=f/");
        await Expect(stage.Page.Locator("#key:invalid")).ToHaveValueAsync("f/");
        await stage.Page.Locator("#key").FillAsync("f/a");
        await stage.PressAsync("Create");
        await Expect(stage.Page.Locator("h1")).ToHaveTextAsync("f/a");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Typed_limits_are_dropped_only_after_a_question()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (page, requests) = (stage.Page, stage.Page.Locator("#limit-requests"));
        await stage.SendAsync(HttpMethod.Put, "/v1/tokens/web", """{"role":"read"}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/tokens/shop", """{"role":"read","limits":{"requests":5}}""");
        await stage.ShowAsync(stage.Leader, "tokens");
        await stage.PressAsync("Limit: web");
        await requests.FillAsync("77");

        await stage.PressAsync("Limit: shop");

        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("Drop your changes?");
        await page.Keyboard.PressAsync("Escape");
        await Expect(requests).ToHaveValueAsync("77");
        await stage.PressAsync("Limit: shop");
        await stage.PressAsync("Drop them");
        await Expect(requests).ToHaveValueAsync("5");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Secret_outlasts_other_actions_and_leaving_asks_until_it_is_dismissed()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var (page, secret) = (stage.Page, stage.Page.Locator("#secrets input"));
        var members = page.GetByRole(AriaRole.Link, new() { Name = "Members" });
        await stage.ShowAsync(stage.Leader, "tokens");
        await page.Locator("#token-name").FillAsync("web");
        await stage.PressAsync("Make it");
        var made = await secret.InputValueAsync();

        await stage.PressAsync("Limit: web");
        await page.Locator("#limit-requests").FillAsync("20");
        await stage.PressAsync("Set limits");
        await stage.SaysAsync("Set the limits of web.");
        await members.ClickAsync();

        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("The secret of web is not copied");
        await stage.PressAsync("Cancel");
        await Expect(secret).ToHaveValueAsync(made);
        await stage.PressAsync("Dismiss: web");
        await members.ClickAsync();
        await Expect(page.Locator("h1")).ToHaveTextAsync("Members");
        stage.NothingIsWrong();
    }

    private static async Task SaveAndTypeOnAsync(Stage stage, string button, ILocator field, string sent, string newer)
    {
        await field.FillAsync(sent);
        await SlowConnection.TypeDuringAsync(stage.Page, () => stage.PressAsync(button), () => field.FillAsync(newer));
        await stage.SaysAsync(TypedSince);
        await Expect(field).ToHaveValueAsync(newer);
    }
}
