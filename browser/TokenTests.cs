using System.Diagnostics;
using System.Text.Json;

namespace RaftCluster.Browser;

/// <summary>The console of a node that asks for tokens.</summary>
public sealed class TokenTests : IDisposable
{
    private const string Token = "the-token-of-those-who-run-it";

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-token-").FullName;
    private readonly Process _node;
    private readonly string _url;

    public TokenTests()
    {
        var port = FreePorts.FindRow(2);
        var file = Path.Combine(_folder, "token");
        File.WriteAllText(file, Token);
        _url = $"http://127.0.0.1:{port}";
        _node = Process.Start(
            Stage.Program(
                "src/Node",
                "raftcluster-node",
                [
                    "--node",
                    "n1",
                    "--data",
                    Path.Combine(_folder, "n1"),
                    "--http",
                    _url,
                    "--peer",
                    $"127.0.0.1:{port + 1}",
                    "--admin-token-file",
                    file,
                ]
            )
        )!;
    }

    public void Dispose()
    {
        _node.Kill();
        _node.WaitForExit();
        _node.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Wrong_token_is_asked_for_again_and_a_good_one_is_kept_for_the_tab()
    {
        await ReadyAsync();
        await using var stage = await Stage.BrowserAsync(
            new()
            {
                ViewportSize = new() { Width = 1280, Height = 900 },
            }
        );
        var dialog = stage.Page.GetByRole(AriaRole.Dialog);
        await stage.Page.GotoAsync($"{_url}/ui");

        await Assertions.Expect(dialog).ToContainTextAsync("The node requires a token");
        await stage.Page.Keyboard.TypeAsync("wrong");
        await stage.Page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(dialog).ToContainTextAsync("The node does not accept this token");
        await stage.Page.Keyboard.PressAsync("Escape");
        await Assertions.Expect(dialog).ToHaveCountAsync(0);
        await Assertions.Expect(stage.Page.Locator("main h1")).ToBeFocusedAsync();
        await Assertions.Expect(stage.Page.Locator("#where")).ToContainTextAsync("no response");

        await stage.Page.Locator("#token").ClickAsync();
        await Assertions.Expect(stage.Page.GetByRole(AriaRole.Textbox, new() { Name = "Token" })).ToBeFocusedAsync();
        await stage.Page.Keyboard.TypeAsync(Token);
        await stage.Page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(stage.Page.Locator(".node.leader")).ToBeVisibleAsync();

        await stage.Page.ReloadAsync();
        await Assertions.Expect(stage.Page.Locator(".node.leader")).ToBeVisibleAsync();
        await Assertions.Expect(dialog).ToHaveCountAsync(0);

        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Busy_token_is_shown_and_gets_a_limit()
    {
        await ReadyAsync();
        using var http = new HttpClient { BaseAddress = new Uri(_url) };
        http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        using var role = new StringContent("""{"role":"read"}""", null, "application/json");
        using var made = await http.PutAsync("/v1/tokens/web", role, Stage.Cancellation);
        using var body = JsonDocument.Parse(await made.Content.ReadAsStringAsync(Stage.Cancellation));
        http.DefaultRequestHeaders.Authorization = new("Bearer", body.RootElement.GetProperty("token").GetString());
        await http.GetStringAsync("/v1/kv", Stage.Cancellation);
        await using var stage = await Stage.BrowserAsync(
            new()
            {
                ViewportSize = new() { Width = 1280, Height = 900 },
            }
        );
        var page = stage.Page;
        await page.AddInitScriptAsync($"sessionStorage.setItem('token', '{Token}')");
        await page.GotoAsync($"{_url}/ui#/tokens");

        await Assertions.Expect(page.Locator("#usage tbody")).ToContainTextAsync("web");
        await page.GetByRole(AriaRole.Button, new() { Name = "Limit" }).ClickAsync();
        await page.Locator("#limit-requests").FillAsync("20");
        await page.Keyboard.PressAsync("Enter");

        await Assertions
            .Expect(page.GetByRole(AriaRole.Region, new() { Name = "Tokens" }))
            .ToContainTextAsync("20 requests/s");
        stage.NothingIsWrong();
    }

    private async Task ReadyAsync()
    {
        using var http = new HttpClient();
        while (true)
        {
            Assert.False(_node.HasExited, "the node ended");
            try
            {
                using var answer = await http.GetAsync($"{_url}/readyz", Stage.Cancellation);
                if (answer.IsSuccessStatusCode)
                {
                    return;
                }
            }
            catch (HttpRequestException)
            {
                // It does not listen yet.
            }

            await Task.Delay(50, Stage.Cancellation);
        }
    }
}
