using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>A row's versions: earlier ones, conflicting ones, and those that came while somebody typed.</summary>
public sealed class VersionTests
{
    [Fact]
    public async Task History_shows_differences_across_a_delete_and_brings_back()
    {
        const string first = """{"id":9007199254740993,"port":80}""";
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.PutAsync("web", first);
        await stage.PutAsync("web", """{"id":9007199254740993,"port":81}""");
        await stage.SendAsync(HttpMethod.Delete, "/v1/kv/web", "");
        await stage.PutAsync("web2", "another");
        await stage.SendAsync(HttpMethod.Delete, "/v1/kv/web2", "");
        await stage.ShowAsync(stage.Leader, "row/kv/web");
        await Expect(page.Locator("#outcome")).ToContainTextAsync("There is no such row");
        await stage.PressAsync("Show the history");
        var versions = page.Locator(".history > li");
        await Expect(versions.Locator(".badge")).ToHaveTextAsync(["deleted", "changed", "created"]);
        await Expect(versions.Nth(1).Locator("del, ins")).ToHaveTextAsync(["\"port\": 80", "\"port\": 81"]);
        await Expect(versions.Nth(1).Locator("time")).Not.ToBeEmptyAsync();

        await stage.PutAsync("web", "unseen");
        await stage.PressAsync("Bring back: revision 1");
        await stage.PressAsync("Bring it back");
        await stage.SaysAsync("Changed meanwhile");
        Assert.Equal("unseen", await stage.GetAsync("web"));
        await stage.PressAsync("Write mine over it");
        await stage.SaysAsync("Saved as revision 7");
        Assert.Equal(first, await stage.GetAsync("web"));

        await Expect(versions).ToHaveCountAsync(5);
        await stage.SendAsync(HttpMethod.Post, "/v1/compact", """{"revision":7}""");
        await stage.PressAsync("Reload");
        await Expect(page.Locator("#history")).ToContainTextAsync("Older history has been compacted");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Editor_names_the_place_of_a_fault_and_sends_no_broken_row()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/users", """{"columns":[{"name":"age","type":"number"}]}""");
        await stage.ShowAsync(stage.Leader, "new/users");
        await Expect(page.Locator("#value")).ToHaveValueAsync("{\n  \"age\": 0\n}");
        foreach (
            var (text, verdict) in new[]
            {
                ("\uFEFF{\"age\":1e400}", "Valid JSON."),
                ("""{"age":"7"}""", "takes number, not string"),
                ("""{"age":1,"age":2}""", "appears twice"),
                ("""{"agee":1}""", "no column “agee”"),
                ("""{"age":01}""", "Line 1, column 8"),
                (new string('[', 5_000), "nested too deeply"),
                ("{\n  \"age\": 1,\n}", "Line 3, column 1: expected a name in double quotes"),
            }
        )
        {
            await page.Locator("#value").FillAsync(text);
            await Expect(page.Locator(".verdict")).ToContainTextAsync(verdict);
        }

        await stage.PressAsync("Create");
        await Expect(page.Locator("#value")).ToBeFocusedAsync();
        await Expect(page.Locator("#outcome")).ToBeEmptyAsync();

        await page.Locator("#value").FillAsync("""{"age":36}""");
        await stage.PressAsync("Create");
        await Expect(page.Locator(".facts")).ToContainTextAsync("Version1");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Conflict_is_merged_by_hand_but_not_over_an_unseen_version()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        await stage.PutAsync("42", """{"same":1,"id":9007199254740993,"note":"old"}""", "carts");
        await stage.PutAsync("42", """{"same":1,"id":9007199254740992,"note":"new"}""", "carts");
        await stage.ShowAsync(stage.Leader, "conflicts");
        await Expect(page.Locator(".version").First).ToContainTextAsync("reads return this");
        await Expect(page.Locator(".version").Last.Locator("mark"))
            .ToHaveTextAsync(["id: 9007199254740993", "note: \"old\""]);

        await stage.PressAsync("Merge by hand");
        await page.GetByLabel("9007199254740993").CheckAsync();
        await stage.PutAsync("42", """{"same":1,"id":1,"note":"late"}""", "carts");
        await stage.PressAsync("Save the merged row");
        await Expect(page.Locator(".version")).ToHaveCountAsync(3);
        await stage.SaysAsync("Changed meanwhile");
        await stage.PressAsync("Save the merged row");
        await Expect(page.Locator(".empty")).ToHaveTextAsync("No row of carts has conflicts.");
        await stage.SaysAsync("Saved the merged row 42.");
        Assert.Equal(
            """{"same":1,"id":9007199254740993,"note":"new"}""",
            await stage.ReadAsync("/v1/tables/carts/rows/42")
        );

        await stage.PutAsync("42", """{"note":"again"}""", "carts");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts/rows/42?ttl=1h", """{"note":"brief"}""");
        await page.ReloadAsync();
        await Expect(page.Locator(".version").First).ToContainTextAsync("expires in");
        await stage.PressAsync("Take this: Version 2");
        await stage.PressAsync("Take it");
        await Expect(page.Locator(".empty")).ToBeVisibleAsync();
        Assert.Equal("""{"note":"again"}""", await stage.ReadAsync("/v1/tables/carts/rows/42"));
        var versions = await stage.ReadAsync("/v1/tables/carts/rows/42?conflicts=true");
        Assert.DoesNotContain("ttlMs", versions, StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Row_merged_by_hand_to_one_version_keeps_its_expiry()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts/rows/42?ttl=1h", """{"v":"brief","n":[1]}""");
        await stage.PutAsync("42", """{"n":[1],"v":"stays"}""", "carts");
        await stage.ShowAsync(stage.Leader, "conflicts");

        await stage.PressAsync("Merge by hand");
        await stage.Page.GetByLabel("brief").CheckAsync();
        await stage.PressAsync("Save the merged row");

        await stage.SaysAsync("Saved the merged row 42.");
        var versions = await stage.ReadAsync("/v1/tables/carts/rows/42?conflicts=true");
        Assert.Contains("ttlMs", versions, StringComparison.Ordinal);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Row_without_a_leader_is_not_overwritten_or_deleted_unseen()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{}}""");
        await stage.PutAsync("a/1", """{"by":"first"}""", "carts");
        await stage.ShowAsync(stage.Leader, "row/carts/a%2F1");
        await Expect(page.Locator(".facts")).ToContainTextAsync("Written");
        await page.Locator("#value").FillAsync("""{"by":"me"}""");
        await stage.PutAsync("a/1", """{"by":"them"}""", "carts");

        await stage.PressAsync("Delete");
        await stage.PressAsync("Delete the row");
        await stage.SaysAsync("Nothing was deleted");
        await stage.PressAsync("Save");
        await stage.SaysAsync("Your changes were not saved");
        await Expect(page.Locator(".theirs")).ToContainTextAsync("them");
        await stage.PressAsync("Write mine over it");
        await stage.SaysAsync("Saved as version 3");

        await stage.ShowAsync(stage.Leader, "rows/carts");
        await page.GetByRole(AriaRole.Link, new() { Name = "a/" }).ClickAsync();
        await Expect(page.Locator("td[data-name=by]")).ToHaveTextAsync("me");
        await page.GetByLabel("Select a/1").CheckAsync();
        await stage.PressAsync("Delete 1 row …");
        await stage.PressAsync("Delete them");
        await Expect(page.Locator(".empty")).ToBeVisibleAsync();
        await stage.SaysAsync("Deleted 1 row.");
        stage.NothingIsWrong();
    }
}
