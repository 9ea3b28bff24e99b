using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Signing in and out of a cluster with TLS and tokens.</summary>
public sealed class TokenTests
{
    [Fact]
    public async Task Wrong_token_is_asked_for_again_and_a_good_one_is_kept_for_the_tab()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var dialog = page.GetByRole(AriaRole.Dialog);
        await stage.ShowAsync(stage.Leader);

        await Expect(dialog).ToContainTextAsync("The node requires a token");
        await stage.EnterTokenAsync("wrong");
        await Expect(dialog).ToContainTextAsync("The token is rejected");
        await stage.EnterTokenAsync($"“{Stage.AdminToken}”");
        await Expect(dialog).ToContainTextAsync("The token is rejected: it contains “ (U+201C)");
        await page.Keyboard.PressAsync("Escape");
        await Expect(dialog).ToHaveCountAsync(0);
        await Expect(page.Locator("main h1")).ToBeFocusedAsync();
        await Expect(page.Locator("#where")).ToHaveTextAsync("not signed in");

        await page.Locator("#token").ClickAsync();
        await Expect(page.Locator("#new-token")).ToBeFocusedAsync();
        await stage.EnterTokenAsync(Stage.AdminToken);
        await Expect(page.Locator(".node.leader")).ToBeVisibleAsync();

        await page.ReloadAsync();
        await Expect(page.Locator(".node.leader")).ToBeVisibleAsync();
        await Expect(dialog).ToHaveCountAsync(0);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Revoked_token_is_told_from_a_dead_node_and_the_draft_stays()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var dialog = page.GetByRole(AriaRole.Dialog);
        await stage.PutAsync("a", "old");
        await stage.SignInAsync(await stage.MakeTokenAsync("web", """{"role":"write"}"""), "row/kv/a");
        await Expect(page.Locator("#value")).ToHaveValueAsync("old");
        await page.Locator("#value").FillAsync("draft");

        await stage.SendAsync(HttpMethod.Delete, "/v1/tokens/web", "");
        await Expect(dialog).ToContainTextAsync("The token is rejected");
        await page.Keyboard.PressAsync("Escape");
        await Expect(page.Locator("#where")).ToContainTextAsync("the token is rejected");
        await Expect(page.Locator("#alarms")).ToContainTextAsync("Your token is rejected");
        await Expect(page.Locator("#alarms")).Not.ToContainTextAsync("does not respond");

        var renewed = await stage.MakeTokenAsync("web", """{"role":"write"}""");
        await stage.PressAsync("Save");
        await stage.EnterTokenAsync(renewed);
        await Expect(page.Locator("#outcome")).ToContainTextAsync("Saved");
        Assert.Equal("draft", await stage.GetAsync("a"));

        await Stage.KillAsync(stage.Leader);
        await Expect(page.Locator("#alarms")).ToContainTextAsync("does not respond");
        await Expect(page.Locator("#token")).ToHaveTextAsync("Signed in as web");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Sign_out_removes_the_secret_the_data_and_the_token()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        await stage.SignInAsync(Stage.AdminToken, "tokens");
        await page.Locator("#token-name").FillAsync("boss");
        await page.Locator("#token-role").SelectOptionAsync("admin");
        await stage.PressAsync("Make it");
        await Expect(page.Locator("#secrets input")).ToBeVisibleAsync();
        await Expect(page.Locator("#token-role-hint")).ToHaveTextAsync("reads rows and changes");

        await stage.PressAsync("Signed in as admin-token-file");
        await Expect(page.Locator("dialog dd").First).ToHaveTextAsync("admin");
        await page.GetByRole(AriaRole.Button, new() { Name = "Sign out" }).ClickAsync();

        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("The node requires a token");
        await Expect(page.Locator("#secrets input")).ToHaveCountAsync(0);
        await Expect(page.Locator("body")).Not.ToContainTextAsync("boss");
        Assert.Equal(0, await page.EvaluateAsync<int>("() => sessionStorage.length"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Token_of_another_name_sees_nothing_of_the_former_one()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        await stage.PutAsync("a", "confidential");
        var monitor = await stage.MakeTokenAsync("eye", """{"role":"monitor"}""");
        await stage.SignInAsync(await stage.MakeTokenAsync("web", """{"role":"read"}"""), "rows/kv");
        await Expect(page.Locator("main")).ToContainTextAsync("confidential");

        await stage.SendAsync(HttpMethod.Delete, "/v1/tokens/web", "");
        await stage.EnterTokenAsync(monitor);

        await Expect(page.Locator("#token")).ToHaveTextAsync("Signed in as eye");
        await Expect(page.Locator("main h1")).ToHaveTextAsync("Overview");
        await Expect(page.Locator("body")).Not.ToContainTextAsync("confidential");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Token_for_a_missing_table_gets_a_note_and_then_a_limit()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        await stage.SignInAsync(Stage.AdminToken, "tokens");
        await page.Locator("#token-name").FillAsync("web");
        await page.Locator("#token-on").FillAsync("ordres");
        await stage.PressAsync("Make it");
        await stage.SaysAsync("There is no table ordres yet.");
        var secret = await page.Locator("#secrets input").InputValueAsync();
        var used = await page.APIRequest.GetAsync(
            $"{stage.Leader.Url}/v1/cluster",
            new() { Headers = new Dictionary<string, string> { ["Authorization"] = $"Bearer {secret}" } }
        );
        Assert.True(used.Ok);
        await Expect(page.Locator("#usage tbody")).ToContainTextAsync("web");

        await stage.PressAsync("Limit: web");
        await page.Locator("#limit-requests").FillAsync("20");
        await page.Keyboard.PressAsync("Enter");

        await Expect(page.GetByRole(AriaRole.Region, new() { Name = "Tokens" })).ToContainTextAsync("20 requests/s");
        stage.NothingIsWrong();
    }
}
