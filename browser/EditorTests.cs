using System.Diagnostics;
using System.Text.Json;

namespace RaftCluster.Browser;

/// <summary>The editor loses nothing that it does not show, and its commands are safe to paste.</summary>
public sealed class EditorTests
{
    [Fact]
    public async Task Save_keeps_a_lease_and_asks_when_that_has_ended()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/kv/svc?ttl=10m", "up");
        var lease = (await ItemAsync(stage, "/v1/kv")).GetProperty("lease").GetInt64();
        await stage.ShowAsync(stage.Leader, "rows/kv");
        await Assertions.Expect(page.Locator("#rows")).ToContainTextAsync($"with lease {lease}");
        await page.GetByRole(AriaRole.Link, new() { Name = "svc" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync($"with lease {lease}");

        await page.Locator("#content-type").FillAsync("text/markdown");
        await ClickAsync(page, "Save");
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version2");
        var saved = await ItemAsync(stage, "/v1/kv");
        Assert.Equal(
            (lease, "text/markdown"),
            (saved.GetProperty("lease").GetInt64(), saved.GetProperty("contentType").GetString())
        );

        await stage.SendAsync(HttpMethod.Delete, $"/v1/leases/{lease}", "");
        await page.Locator("#value").FillAsync("late");
        await ClickAsync(page, "Save");
        await Assertions.Expect(page.Locator("#outcome")).ToContainTextAsync("Expired or deleted meanwhile");
        await ClickAsync(page, "Create it again, without expiry");
        await Assertions.Expect(page.Locator("#outcome")).ToContainTextAsync("Saved");
        Assert.False((await ItemAsync(stage, "/v1/kv")).TryGetProperty("lease", out _));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Typed_address_opens_the_row_of_its_whole_key()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.PutAsync("config", "another row");
        await stage.PutAsync("config//web/", "the row");
        await stage.ShowAsync(stage.Leader, "row/kv/config//web/");
        await Assertions.Expect(stage.Page.Locator("#value")).ToHaveValueAsync("the row");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Question_before_a_delete_tells_keys_that_are_no_text_apart()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Post, "/v1/txn", """{"then":[{"op":"put","key64":"/mE=","value":"v"}]}""");
        await stage.ShowAsync(stage.Leader, "rows/kv");
        await stage.Page.GetByLabel(@"Select \xfea").CheckAsync();
        await stage.PressAsync("Delete 1 row …");
        await Assertions.Expect(stage.Page.GetByRole(AriaRole.Dialog)).ToContainTextAsync(@"\xfea");
    }

    [Fact]
    public async Task Row_without_a_leader_keeps_its_expiry_and_is_not_created_over()
    {
        const string rows = "/v1/tables/sess/rows";
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/sess", """{"leaderless":{}}""");
        await stage.SendAsync(HttpMethod.Put, $"{rows}/s?ttl=10m", """{"u":"precious"}""");
        await stage.ShowAsync(stage.Leader, "new/sess");
        await page.Locator("#key").FillAsync("s");
        await ClickAsync(page, "Create");
        await Assertions.Expect(page.Locator("#outcome")).ToContainTextAsync("There is such a row already");
        var before = await ItemAsync(stage, rows);
        Assert.Equal("""{"u":"precious"}""", before.GetProperty("value").GetRawText());

        await page.GetByRole(AriaRole.Link, new() { Name = "Open it" }).ClickAsync();
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Expiresin ");
        await page.Locator("#value").FillAsync("""{"u":"new"}""");
        await ClickAsync(page, "Save");
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version2");
        Assert.InRange((await ItemAsync(stage, rows)).GetProperty("ttlMs").GetInt64(), 1, 600_000);

        await page.Locator("#ttl").FillAsync("never");
        await ClickAsync(page, "Save");
        await Assertions.Expect(page.Locator(".facts")).ToContainTextAsync("Version3");
        Assert.False((await ItemAsync(stage, rows)).TryGetProperty("ttlMs", out _));

        await stage.ShowAsync(stage.Leader, "rows/sess?where=u:eq:nobody");
        await Assertions.Expect(page.Locator("#rows")).ToHaveTextAsync("No row of sess matches the filter.");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Offered_command_gives_a_shell_the_key_and_closes_with_its_view()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        foreach (
            var key in (string[])
                ["0/a  b; echo INJECTED", "$(echo x)`echo y`", "it's \\ \"so\"!", "-rf", "a\n'; echo z\u202Eé"]
        )
        {
            await stage.PutAsync(key, "v");
            await stage.ShowAsync(stage.Leader, $"row/kv/{Uri.EscapeDataString(key)}");
            await ClickAsync(page, "Delete");
            var offered = await page.Locator("dialog .command").InnerTextAsync();

            using var shell = Process.Start(
                new ProcessStartInfo("bash", ["-c", $"raftctl() {{ printf '%s|' \"$@\"; }}; {offered}"])
                {
                    RedirectStandardOutput = true,
                }
            )!;
            Assert.Equal(
                $"delete|{(key[0] == '-' ? "--|" : "")}{key}|",
                await shell.StandardOutput.ReadToEndAsync(Stage.Cancellation)
            );
        }

        await page.EvaluateAsync("location.hash = '#/locks'");
        await Assertions.Expect(page.Locator("dialog")).ToHaveCountAsync(0);
        stage.NothingIsWrong();
    }

    private static Task ClickAsync(IPage page, string button) =>
        page.GetByRole(AriaRole.Button, new() { Name = button, Exact = true }).ClickAsync();

    private static async Task<JsonElement> ItemAsync(Stage stage, string rows)
    {
        using var http = new HttpClient();
        return JsonDocument
            .Parse(await http.GetStringAsync(stage.Leader.Url + rows, Stage.Cancellation))
            .RootElement.GetProperty("items")[0];
    }
}
