using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Dialogs and notices are in view, say what is so, and go when it no longer is.</summary>
public sealed class NoticeTests
{
    [Fact]
    public async Task Open_drain_dialog_warns_once_another_node_is_killed()
    {
        await using var stage = await Stage.OpenAsync();
        var (id, dialog) = (stage.Follower.Id, stage.Page.GetByRole(AriaRole.Dialog));
        await stage.ShowAsync(stage.Leader, "members");
        await stage.PressAsync($"Drain: {id}");
        await Expect(dialog).ToContainTextAsync($"{id} can be stopped.");

        await Stage.KillAsync(OtherFollower(stage));

        await Expect(dialog).ToContainTextAsync($"Don’t stop {id} now");
        await stage.PressAsync("Drain it");
        await Expect(stage.Page.Locator($"tr[data-key={id}] td[data-name=State]"))
            .ToContainTextAsync($"drained. Don’t stop {id} now");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Hand_over_warns_of_a_higher_priority_and_its_notice_goes()
    {
        await using var stage = await Stage.OpenAsync();
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Patch, $"/v1/members/{stage.Leader.Id}", """{"priority":200}""");
        await stage.ShowAsync(stage.Follower, "members");
        await stage.PressAsync($"Hand over to it: {stage.Follower.Id}");
        await Expect(page.GetByRole(AriaRole.Dialog))
            .ToContainTextAsync($"{stage.Leader.Id} has a higher priority (200)");

        await stage.PressAsync("Hand over");

        await Expect(page.Locator("#outcome")).ToContainTextAsync($"{stage.Follower.Id} leads now");
        await Expect(page.Locator("#outcome")).ToBeEmptyAsync();
        await Expect(page.Locator("tr.leader th")).ToHaveTextAsync(stage.Leader.Id);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Rejection_on_a_phone_is_in_view_and_the_focus_stays()
    {
        await using var stage = await Stage.OpenAsync(
            options: new()
            {
                ViewportSize = new() { Width = 390, Height = 600 },
            }
        );
        var (page, demote) = (stage.Page, $"Demote to learner: {stage.Follower.Id}");
        await stage.ShowAsync(stage.Leader, "members");
        await Stage.KillAsync(OtherFollower(stage));
        await Expect(page.Locator("tr.unreachable th")).ToHaveTextAsync(OtherFollower(stage).Id);
        await stage.PressAsync(demote);
        await page.EvaluateAsync("scrollTo(0, document.body.scrollHeight)");

        await stage.PressAsync("Demote it");

        await Expect(page.Locator("#outcome .notice.bad")).ToBeInViewportAsync();
        await Expect(page.GetByRole(AriaRole.Button, new() { Name = demote })).ToBeFocusedAsync();
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Former_leader_is_last_heard_at_its_last_heartbeat()
    {
        await using var stage = await Stage.OpenAsync();
        await stage.ShowAsync(stage.Follower, "members");
        await Stage.KillAsync(stage.Leader);

        await Expect(stage.Page.Locator($"tr[data-key={stage.Leader.Id}].unreachable td[data-name='Last heard']"))
            .ToContainTextAsync("s ago");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Index_on_duplicates_is_reported_as_failed_until_it_is_dropped()
    {
        await using var stage = await OpenUsersAsync();
        var (page, outcome) = (stage.Page, stage.Page.Locator("#index-outcome"));
        await stage.ShowAsync(stage.Leader, "table/users");
        await page.GetByLabel("Index name").FillAsync("ages");
        await page.GetByLabel("Sorted by").SelectOptionAsync("age");
        await page.GetByLabel("Unique").CheckAsync();
        await stage.PressAsync("Create the index");
        await Expect(outcome.Locator(".notice.bad")).ToContainTextAsync("The index ages failed.");

        await stage.SendAsync(HttpMethod.Delete, "/v1/tables/users/indexes/ages", "");

        await Expect(outcome).ToBeEmptyAsync();
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Export_that_is_cut_off_says_that_no_file_was_saved()
    {
        await using var stage = await OpenUsersAsync();
        await stage.ShowAsync(stage.Leader, "rows/users");
        await Expect(stage.Page.Locator("#total")).ToHaveTextAsync("2 rows");
        await Stage.KillAsync(stage.Leader);

        await stage.PressAsync("Export CSV");

        await Expect(stage.Page.Locator("#outcome")).ToContainTextAsync("no file was saved");
        await Expect(stage.Page.Locator("#outcome")).Not.ToContainTextAsync("applied");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Key_that_is_too_long_is_named_as_the_cause()
    {
        await using var stage = await OpenUsersAsync();
        await stage.ShowAsync(stage.Leader, "new/users");
        await Expect(stage.Page.Locator("#value")).ToHaveValueAsync("{\n  \"age\": 0\n}");
        await stage.Page.Locator("#key").FillAsync(new string('k', 5000));

        await stage.PressAsync("Create");

        await stage.SaysAsync("has 5000 bytes");
        await Expect(stage.Page.Locator("#outcome")).Not.ToContainTextAsync("can’t be read");
        stage.NothingIsWrong();
    }

    private static StagedNode OtherFollower(Stage stage) => stage.Nodes.Last(node => node != stage.Leader);

    private static async Task<Stage> OpenUsersAsync()
    {
        var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/users", """{"columns":[{"name":"age","type":"number"}]}""");
        await stage.PutAsync("ann", """{"age":30}""", "users");
        await stage.PutAsync("bob", """{"age":30}""", "users");
        return stage;
    }
}
