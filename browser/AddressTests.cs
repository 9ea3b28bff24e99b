using System.Text.Json;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>A search and its page are in the address, so the Back button and a reload return to them.</summary>
public sealed class AddressTests
{
    [Fact]
    public async Task Back_returns_to_the_same_page_of_a_search_with_new_values()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        var (caption, link) = (page.Locator("caption"), page.GetByRole(AriaRole.Link, new() { Name = "p149" }));
        var puts = Enumerable
            .Range(0, 150)
            .Select(at => new
            {
                op = "put",
                key = $"p{at:d3}",
                value = "old",
            });
        foreach (var some in puts.Chunk(75))
        {
            await stage.SendAsync(HttpMethod.Post, "/v1/txn", JsonSerializer.Serialize(new { then = some }));
        }

        await stage.ShowAsync(stage.Leader, "rows/kv?prefix=p");
        await stage.PressAsync("Next page");
        await Expect(caption).ToContainTextAsync("Page 2");
        await stage.PressAsync("Next page");
        await link.ClickAsync();
        await Expect(page.Locator("#value")).ToHaveValueAsync("old");
        await stage.PutAsync("p149", "new");

        await SlowConnection.DelayAsync(page);
        await page.GoBackAsync();

        await Expect(caption).ToContainTextAsync("Page 3");
        await Expect(page.Locator("td[data-name=Value]").Last).ToHaveTextAsync("new");
        await Expect(link).ToBeInViewportAsync();
        await link.ClickAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "Back to the rows" }).ClickAsync();
        await Expect(page).ToHaveURLAsync($"{stage.Leader.Url}/ui#/rows/kv?prefix=p&page=3");
        await page.ReloadAsync();
        await Expect(caption).ToContainTextAsync("Page 3");
        await stage.PressAsync("Previous page");
        await Expect(caption).ToContainTextAsync("Page 2");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Cancelled_Back_keeps_both_the_draft_and_the_filters_of_Changes()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.PutAsync("a/1", "old");
        await stage.ShowAsync(stage.Leader, "changes");
        await page.Locator("#feed-prefix").FillAsync("a/");
        await page.GetByLabel("delete", new() { Exact = true }).UncheckAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "a/1" }).ClickAsync();
        await Expect(page.Locator("#value")).ToHaveValueAsync("old");
        await page.Locator("#value").FillAsync("draft");

        await page.EvaluateAsync("history.back()");
        await stage.PressAsync("Cancel");
        await Expect(page.Locator("#value")).ToHaveValueAsync("draft");
        await page.EvaluateAsync("history.back()");
        await stage.PressAsync("Leave");

        await Expect(page.Locator("#feed-prefix")).ToHaveValueAsync("a/");
        await Expect(page.GetByLabel("delete", new() { Exact = true })).Not.ToBeCheckedAsync();
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Searches_of_the_log_and_of_locks_survive_a_reload()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        (string View, string Id)[] searches = [("log", "#log-words"), ("locks", "#lock-prefix")];
        foreach (var (view, id) in searches)
        {
            await stage.ShowAsync(stage.Leader, view);
            await stage.Page.Locator(id).FillAsync("a?b & c");
            await stage.Page.Locator(id).PressAsync("Enter");
            await stage.Page.ReloadAsync();
            await Expect(stage.Page.Locator(id)).ToHaveValueAsync("a?b & c");
        }

        stage.NothingIsWrong();
    }
}
