using System.Collections.Concurrent;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Downloading a backup from a cluster with TLS and tokens.</summary>
public sealed class BackupTests
{
    [Fact]
    public async Task Backup_is_saved_under_the_name_shown_and_no_url_has_the_token()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var urls = new ConcurrentQueue<string>();
        page.Request += (_, request) => urls.Enqueue(request.Url);
        await stage.PutAsync("a", "b");
        await stage.SignInAsync(Stage.AdminToken, "backups");

        var download = await page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Download"));

        var folder = Directory.CreateTempSubdirectory("raft-browser-");
        var file = Path.Combine(folder.FullName, download.SuggestedFilename);
        await download.SaveAsAsync(file);
        var (code, output) = await Stage.RaftctlAsync("backup", "verify", file);
        folder.Delete(recursive: true);
        Assert.True(code == 0, output);
        await Expect(page.Locator("#outcome strong")).ToHaveTextAsync(download.SuggestedFilename);
        Assert.DoesNotContain(urls, static url => url.Contains(Stage.AdminToken, StringComparison.Ordinal));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Backup_that_a_proxy_cuts_off_is_reported_and_not_saved()
    {
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var downloads = new ConcurrentQueue<IDownload>();
        page.Download += (_, download) => downloads.Enqueue(download);
        await page.RouteAsync(
            "**/v1/snapshot",
            static async route =>
            {
                var whole = await (await route.FetchAsync()).BodyAsync();
                await route.FulfillAsync(new() { BodyBytes = whole[..(whole.Length / 2)] });
            }
        );
        await stage.SignInAsync(Stage.AdminToken, "backups");

        await stage.PressAsync("Download");

        await Expect(page.Locator("#outcome")).ToContainTextAsync("The download was cut off");
        Assert.Empty(downloads);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Backup_without_a_leader_points_to_the_checkbox_which_then_works()
    {
        await using var stage = await Stage.SecureAsync(nodes: 2);
        var page = stage.Page;
        await stage.PutAsync("a", "b");
        await stage.SignInAsync(Stage.AdminToken, "rows/kv", stage.Follower);
        await Expect(page.Locator("table.rows")).ToBeVisibleAsync();
        await stage.ShowAsync(stage.Follower, "backups");
        await Stage.KillAsync(stage.Leader);
        await Expect(page.Locator("#alarms")).ToContainTextAsync("No leader");

        await stage.PressAsync("Download");
        await Expect(page.Locator("#outcome")).ToContainTextAsync("Choose “Local backup”");
        await page.Locator("#local").CheckAsync();
        var download = await page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Download"));

        Assert.Null(await download.FailureAsync());
        stage.NothingIsWrong();
    }
}
