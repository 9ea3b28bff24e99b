namespace RaftCluster.Browser;

/// <summary>
/// Pictures of the real console, for the README and for whoever changes how it looks. Made only when asked for:
/// <c>dotnet run -c Release --project browser -- -explicit only</c>, with <c>-method</c> for some of them; those for
/// the eye go to the folder that <c>PICTURES</c> names.
/// </summary>
public sealed class Pictures
{
    private static readonly string _folder =
        Environment.GetEnvironmentVariable("PICTURES") ?? Path.Combine(AppContext.BaseDirectory, "pictures");

    [Fact(Explicit = true)]
    public async Task For_the_readme()
    {
        await using var stage = await Stage.OpenAsync(
            options: new()
            {
                ViewportSize = new() { Width = 1280, Height = 900 },
                ColorScheme = ColorScheme.Light,
            }
        );
        await Tour.FillAsync(stage, withSites: false);
        await using (new Traffic(stage.Nodes))
        {
            await stage.ShowAsync(stage.Follower);
            await Assertions.Expect(stage.Page.Locator(".node.leader")).ToBeVisibleAsync();
            // The lines of a minute.
            await Task.Delay(TimeSpan.FromSeconds(62), Stage.Cancellation);
            await stage.Page.SetViewportSizeAsync(1280, 1240);
            await ForManualAsync(stage, "console");
        }
    }

    /// <summary>Each view in light and dark, as wide as a desktop and as a phone.</summary>
    [Fact(Explicit = true)]
    public async Task Of_every_view()
    {
        await using var stage = await Stage.OpenAsync();
        await Tour.FillAsync(stage);
        foreach (var view in Tour.Views)
        {
            await Tour.ShowAsync(stage, view);
            await TakeAllAsync(stage, view.Name);
        }

        await Tour.ShowAsync(stage, Tour.Views.Single(view => view.Name == "history"));
        await stage.Page.Locator("#value").FillAsync("""{"port": 8080, "tls": false}""");
        await stage.PutAsync("config/web", """{"port": 443, "tls": false}""");
        await stage.PressAsync("Save");
        await stage.SaysAsync("Changed meanwhile");
        await stage.Page.Locator("#value").FillAsync("{\n  \"port\": 8080,\n  tls: false\n}");
        await TakeAllAsync(stage, "overtaken");
        await stage.PressAsync("Menu");
        await TakeAsync(stage, "menu-390-dark");
        await stage.PressAsync("Take theirs, drop mine");
        await Tour.ShowAsync(stage, Tour.Views.Single(view => view.Name == "tables"));
        await stage.PressAsync("Drop: users");
        await TakeAllAsync(stage, "question");
    }

    [Fact(Explicit = true)]
    public async Task For_the_manual()
    {
        await using var stage = await Stage.OpenAsync(options: new() { ColorScheme = ColorScheme.Light });
        await Tour.FillAsync(stage, withSites: false);
        foreach (var (name, height) in new[] { ("columns", 680), ("history", 1000), ("conflicts", 900) })
        {
            await stage.Page.SetViewportSizeAsync(1280, height);
            await Tour.ShowAsync(stage, Tour.Views.Single(view => view.Name == name));
            await ForManualAsync(stage, $"console-{name}");
        }

        await using (new Traffic([stage.Follower]))
        {
            await stage.ShowAsync(stage.Follower);
            await Assertions.Expect(stage.Page.Locator(".node.leader")).ToBeVisibleAsync();
            await Stage.KillAsync(stage.Leader);
            await Assertions.Expect(stage.Page.Locator(".node.unreachable")).ToBeVisibleAsync();
            await Assertions.Expect(stage.Page.Locator(".link.silent")).ToHaveCountAsync(1);
            await ForManualAsync(stage, "console-fault");
        }
    }

    private static async Task ForManualAsync(Stage stage, string name)
    {
        await stage.Page.EvaluateAsync("document.activeElement.blur(); scrollTo(0, 0)");
        await stage.Page.ScreenshotAsync(new() { Path = Path.Combine(Repository.Root, $"docs/images/{name}.png") });
    }

    private static async Task TakeAllAsync(Stage stage, string name)
    {
        foreach (var width in (int[])[1280, 390])
        {
            await stage.Page.SetViewportSizeAsync(width, 720);
            foreach (var scheme in (ColorScheme[])[ColorScheme.Light, ColorScheme.Dark])
            {
                await stage.Page.EmulateMediaAsync(new() { ColorScheme = scheme });
                await stage.Page.EvaluateAsync("scrollTo(0, 0)");
                await TakeAsync(stage, $"{name}-{width}-{scheme.ToString().ToLowerInvariant()}");
            }
        }
    }

    private static async Task TakeAsync(Stage stage, string name)
    {
        Directory.CreateDirectory(_folder);
        await stage.Page.ScreenshotAsync(new() { Path = Path.Combine(_folder, $"{name}.png"), FullPage = true });
    }
}
