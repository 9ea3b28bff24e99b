using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Indexes are made and dropped; rows are filtered, sorted, counted and exported.</summary>
public sealed class IndexTests
{
    [Fact]
    public async Task Index_is_made_sorts_the_rows_and_is_dropped()
    {
        await using var stage = await OpenTownsAsync();
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "table/towns");
        await CreateAsync("land", "land", isUnique: true);
        await Expect(page.Locator("#indexes td[data-name=State]")).ToContainTextAsync("failed");
        await Expect(page.Locator("#indexes td[data-name=State] a")).ToHaveCountAsync(2);
        await stage.PressAsync("Drop: land");
        await stage.PressAsync("Drop the index");
        await Expect(page.Locator("#indexes")).ToContainTextAsync("towns has no indexes");

        await CreateAsync("age", "founded", isUnique: false);
        await page.GetByRole(AriaRole.Link, new() { Name = "age", Exact = true }).ClickAsync();
        await Expect(page.Locator("#rows tbody th")).ToHaveTextAsync(["c", "a/1", "b"]);
        await stage.PressAsync("Sort by founded");
        await Expect(page.Locator("#rows tbody th")).ToHaveTextAsync(["b", "a/1", "c"]);
        await page.ReloadAsync();
        await Expect(page.Locator("td[data-name=founded]"))
            .ToHaveTextAsync(["2027-03-01T10:00:00.5Z", "2027-03-01T09:30:00Z", "null"]);
        await Expect(page.Locator("th[aria-sort=descending]")).ToHaveTextAsync("founded");
        stage.NothingIsWrong();

        async Task CreateAsync(string name, string column, bool isUnique)
        {
            await page.GetByLabel("Index name").FillAsync(name);
            await page.GetByLabel("Sorted by").SelectOptionAsync(column);
            await page.GetByLabel("Unique").SetCheckedAsync(isUnique);
            await stage.PressAsync("Create the index");
        }
    }

    [Fact]
    public async Task Column_without_an_index_sorts_the_rows()
    {
        await using var stage = await OpenTownsAsync();
        var keys = stage.Page.Locator("#rows tbody th");
        await stage.ShowAsync(stage.Leader, "rows/towns");

        await stage.PressAsync("Sort by all people");
        await Expect(keys).ToHaveTextAsync(["a/1", "c", "b"]);
        await stage.PressAsync("Sort by all people");
        await Expect(keys).ToHaveTextAsync(["b", "c", "a/1"]);
        await stage.Page.ReloadAsync();

        await Expect(keys).ToHaveTextAsync(["b", "c", "a/1"]);
        await Expect(stage.Page.Locator("#order")).ToHaveValueAsync(":all people");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Filters_show_as_understood_with_the_total_of_their_rows()
    {
        await using var stage = await OpenTownsAsync();
        (string Typed, string Shown)[] searches =
        [
            ("land:eq:AR, all people:gt:5", "1 row with land = “AR” and all people > 5"),
            ("land:eq:\"AR, land:eq:x\"", "0 rows with land = “AR, land:eq:x”"),
            ("founded:ge:2027-03-01T11:00:00+01:00", "1 row with founded ≥ 2027-03-01T11:00:00+01:00"),
            (
                """land:in:["x, land:eq:y"] land:prefix:A""",
                """0 rows with land in ["x, land:eq:y"] and land starts with “A”"""
            ),
            ("", "3 rows"),
        ];
        await stage.ShowAsync(stage.Leader, "rows/towns");
        foreach (var (typed, shown) in searches)
        {
            await stage.Page.GetByLabel("Where").FillAsync(typed);
            await stage.PressAsync("Search");
            await Expect(stage.Page.Locator("#found")).ToHaveTextAsync(shown);
        }

        stage.NothingIsWrong();
    }

    [Theory]
    [InlineData("land:eq:AR founded:gte:2027", "gte")]
    [InlineData("land:eq:AR and founded:ge:2027-03-01T00:00:00Z", "'and'")]
    public async Task Mistyped_second_filter_is_an_error_and_not_an_empty_result(string typed, string cause)
    {
        await using var stage = await OpenTownsAsync();
        await stage.ShowAsync(stage.Leader, "rows/towns");
        await stage.Page.GetByLabel("Where").FillAsync(typed);
        await stage.PressAsync("Search");

        await Expect(stage.Page.Locator("main .notice.bad")).ToContainTextAsync(cause);
        await Expect(stage.Page.Locator("#rows")).ToHaveTextAsync("Try again");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Export_is_what_raftctl_prints()
    {
        await using var stage = await OpenTownsAsync();
        string[] values = ["\"\"", "\"7\"", "\"'=1\"", "\" é\"", "\"a,\\\"b\\r\\n\"", "-1.10", """{"a":[1]}"""];
        foreach (var (at, value) in values.Index())
        {
            await stage.PutAsync(
                $"={at}",
                $$"""{"land":"@x;","all people":12345678901234567890,"key":{{value}} }""",
                "towns"
            );
        }

        await stage.ShowAsync(stage.Leader, "rows/towns");
        var download = await stage.Page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Export CSV"));

        await stage.SaysAsync("Exported 10 rows.");
        var (_, printed) = await Stage.RaftctlAsync("row", "list", "towns", "--csv", "-e", stage.Leader.Url);
        Assert.Equal(printed, await File.ReadAllTextAsync(await download.PathAsync(), Stage.Cancellation));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Column_of_times_is_added_beside_one_that_keeps_its_format()
    {
        await using var stage = await OpenTownsAsync();
        await stage.ShowAsync(stage.Leader, "table/towns");
        await stage.PressAsync("Add a column");
        await stage.Page.GetByLabel("Column name").Last.FillAsync("seen");
        await stage.Page.Locator(".column").Last.Locator("select").First.SelectOptionAsync("time");
        await stage.Page.GetByLabel("May be null").Last.CheckAsync();
        await stage.PressAsync("Save the definition");

        await stage.SaysAsync("Saved the definition");
        Assert.Equal(2, (await stage.ReadAsync("/v1/tables/towns")).AsSpan().Count("date-time"));
        stage.NothingIsWrong();
    }

    private static async Task<Stage> OpenTownsAsync()
    {
        var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(
            HttpMethod.Put,
            "/v1/tables/towns",
            """
            {"columns":[{"name":"land","type":"string"},{"name":"all people","type":"number","default":0},
            {"name":"founded","type":"string","format":"date-time","nullable":true},
            {"name":"key","type":"any","nullable":true}]}
            """
        );
        await stage.PutAsync("a/1", """{"land":"AR","founded":"2027-03-01T10:30:00+01:00"}""", "towns");
        await stage.PutAsync("b", """{"land":"AR","all people":7,"founded":"2027-03-01T10:00:00.5Z"}""", "towns");
        await stage.PutAsync("c", """{"land":"NO"}""", "towns");
        return stage;
    }
}
