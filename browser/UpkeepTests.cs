using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Leases, locks, tokens and the log.</summary>
public sealed class UpkeepTests
{
    [Fact]
    public async Task Lease_is_granted_and_revoked_and_a_lock_is_released()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "leases");
        await page.GetByLabel("Time to live").FillAsync("1h");
        await stage.PressAsync("Grant");
        await stage.SaysAsync("Granted lease");
        var id = string.Concat(
            (await page.Locator("#outcome").InnerTextAsync())
                .SkipWhile(static c => !char.IsAsciiDigit(c))
                .TakeWhile(char.IsAsciiDigit)
        );
        await stage.SendAsync(HttpMethod.Put, $"/v1/kv/svc?lease={id}", "up");
        await page.GetByRole(AriaRole.Link, new() { Name = id, Exact = true }).ClickAsync();
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "svc" })).ToBeVisibleAsync();
        await stage.PressAsync($"Renew: lease {id}");
        await stage.SaysAsync("Renewed");
        await stage.PressAsync($"Revoke: lease {id}");
        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("1 row and 0 locks");
        await stage.PressAsync("Revoke it");
        await Expect(page.Locator("main")).ToContainTextAsync("This lease has ended");
        await stage.SaysAsync($"Revoked lease {id}.");

        await stage.SendAsync(HttpMethod.Put, "/v1/locks/jobs/a?owner=me&ttl=1h&guard=reports/", "");
        await stage.ShowAsync(stage.Leader, "locks");
        await stage.PressAsync("Release: jobs/a");
        await stage.PressAsync("Release it");
        await stage.SaysAsync("Released jobs/a.");
        await stage.PressAsync("Drop the guard: jobs/a");
        await stage.PressAsync("Drop it");
        await Expect(page.Locator(".empty")).ToContainTextAsync("No lock is held");
        await stage.SaysAsync("Dropped the guard");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Token_is_shown_once_and_revoked_and_the_log_is_filtered()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.ShowAsync(stage.Leader, "tokens");
        await page.Locator("#token-name").FillAsync("web");
        await page.Locator("#token-on").FillAsync("kv/web/\n orders \n");
        await stage.PressAsync("Make it");
        await Expect(page.Locator("#secrets input")).ToBeFocusedAsync();
        Assert.StartsWith("web.", await page.Locator("#secrets input").InputValueAsync(), StringComparison.Ordinal);
        await Expect(page.Locator("td[data-name='Limited to']")).ToHaveTextAsync("kv/web/, orders");
        await stage.PressAsync("Revoke: web");
        await stage.PressAsync("Revoke it");
        await Expect(page.GetByText("There is no token yet.")).ToBeVisibleAsync();
        await stage.SaysAsync("Revoked web.");

        await page.GetByRole(AriaRole.Link, new() { Name = "Log" }).ClickAsync();
        await page.GetByLabel("Lines with").FillAsync("AND ITS PEERS AT");
        await Expect(page.Locator(".log li")).ToContainTextAsync($"serves {stage.Leader.Url}");
        await page.Locator("#log-level").SelectOptionAsync("2");
        await Expect(page.Locator(".log li")).ToHaveCountAsync(0);
        stage.NothingIsWrong();
    }
}
