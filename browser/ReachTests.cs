using System.Globalization;
using System.Text.Json;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Each row of a change, each waiter of a lock, each lease and each dead letter can be reached.</summary>
public sealed class ReachTests
{
    [Fact]
    public async Task Each_row_of_a_large_change_and_the_difference_of_long_values_show()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        var events = page.Locator(".events > li");
        await RepeatAsync(30, at => stage.PutAsync($"old/{at}", "x"));
        await stage.SendAsync(HttpMethod.Delete, "/v1/kv?prefix=old/", "");
        var start = new string('a', 300);
        await stage.PutAsync("long", $"{start} red");
        await stage.PutAsync("long", $"{start} green");
        await stage.ShowAsync(stage.Leader, "changes");

        await Expect(events.First.Locator(".after code")).ToContainTextAsync("a green");
        await Expect(events.First.Locator(".before code")).ToContainTextAsync("a red");
        await events.First.GetByRole(AriaRole.Button, new() { Name = "Show the whole value" }).ClickAsync();
        await Expect(events.First.Locator(".after code")).ToHaveTextAsync($"{start} green");
        await stage.PressAsync("Show 10 more changes");
        await Expect(page.Locator(".events ul > li:has(.op.delete) a")).ToHaveCountAsync(30);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Changes_behind_many_others_are_found_by_a_filter_and_by_paging()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        var events = page.Locator(".events");
        await stage.PutAsync("quiet", "x");
        await RepeatAsync(320, at => stage.PutAsync($"busy/{at}", "x"));

        await stage.ShowAsync(stage.Leader, "changes?prefix=quiet");
        await Expect(events).ToContainTextAsync("insert kv / quiet");

        await stage.ShowAsync(stage.Leader, "changes");
        await Expect(events).ToContainTextAsync("busy/319");
        await page.GetByRole(AriaRole.Button, new() { Name = "Look before revision" }).ClickAsync();
        await Expect(events).ToContainTextAsync("busy/150");

        await stage.ShowAsync(stage.Leader, "changes?from=1");
        await Expect(page.Locator("#outcome")).ToContainTextAsync("The list holds 300 transactions.");
        await Expect(events).ToContainTextAsync("insert kv / quiet");
        await stage.PressAsync("Resume");
        await Expect(events).ToContainTextAsync("busy/319");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Waiters_of_a_lock_are_named_in_their_order()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        string[] owners = ["holder", "zoe", "ada"];
        var requests = new List<Task>();
        foreach (var owner in owners)
        {
            requests.Add(stage.SendAsync(HttpMethod.Put, $"/v1/locks/jobs?owner={owner}&ttl=1h&wait=1h", ""));
            await Eventually.HoldsAsync(
                $"{owner} in the queue",
                async () => (await stage.ReadAsync("/v1/locks/jobs")).Contains($"\"{owner}\"", StringComparison.Ordinal)
            );
        }

        await stage.ShowAsync(stage.Leader, "leases");
        await Expect(page.Locator("td[data-name='Keys and locks']"))
            .ToHaveTextAsync(["holds jobs", "waits for jobs", "waits for jobs"]);
        await stage.ShowAsync(stage.Leader, "locks");
        await page.GetByRole(AriaRole.Link, new() { Name = "zoe, ada" }).ClickAsync();
        await Expect(page.Locator("tbody th")).ToHaveTextAsync(["holder", "waiter 1", "waiter 2"]);
        await Expect(page.Locator("td[data-name='Owner']")).ToHaveTextAsync(owners);

        foreach (var (owner, request) in owners.Zip(requests))
        {
            await request;
            await stage.SendAsync(HttpMethod.Delete, $"/v1/locks/jobs?owner={owner}", "");
        }

        await Expect(page.Locator(".empty")).ToHaveTextAsync("Nobody holds this lock.");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Releasing_the_only_lock_of_page_two_shows_page_one()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await RepeatAsync(101, at => stage.SendAsync(HttpMethod.Put, $"/v1/locks/l{at:D3}?owner=me&ttl=1h", ""));
        await stage.ShowAsync(stage.Leader, "locks");
        await stage.PressAsync("Next page");

        await stage.PressAsync("Release: l100");
        await stage.PressAsync("Release it");

        await Expect(stage.Page.Locator("tbody tr")).ToHaveCountAsync(100);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Leases_are_in_the_order_of_their_numbers_across_pages()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await RepeatAsync(25, _ => stage.SendAsync(HttpMethod.Post, "/v1/leases", """{"ttl":"1h"}"""));
        var ids = JsonElement
            .Parse(await stage.ReadAsync("/v1/leases"))
            .GetProperty("items")
            .EnumerateArray()
            .Select(static lease => lease.GetProperty("id").GetInt64())
            .Order()
            .Select(static id => id.ToString(CultureInfo.InvariantCulture))
            .ToArray();
        await stage.ShowAsync(stage.Leader, "leases");

        await Expect(stage.Page.Locator("tbody th")).ToHaveTextAsync(ids[..20]);
        await stage.PressAsync("Next page");
        await Expect(stage.Page.Locator("tbody th")).ToHaveTextAsync(ids[20..]);
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Dead_letters_of_a_webhook_show_their_events_and_their_replay()
    {
        await using var receiver = new Receiver();
        await using var stage = await Stage.SecureAsync();
        var page = stage.Page;
        var definition = $$$"""{"table":"kv","retries":[],"push":{"url":"{{{receiver.Address}}}"}}""";
        await stage.SendAsync(HttpMethod.Put, "/v1/subscriptions/hook", definition);
        await RepeatAsync(21, at => stage.PutAsync($"job/{at}", $"payload {at}"));
        await stage.SignInAsync(Stage.AdminToken, "subscription/hook");
        var letters = page.GetByRole(AriaRole.Button, new() { Name = "Show the event" });
        await Expect(page.Locator("td[data-name='Dead']")).ToHaveTextAsync("21");

        await stage.PressAsync("Next page");
        await Expect(letters).ToHaveCountAsync(1);
        await letters.ClickAsync();
        await Expect(page.Locator("#letter")).ToContainTextAsync("payload 20");

        await stage.PressAsync("Pause: hook");
        await stage.SaysAsync("Paused hook.");
        await stage.PressAsync("Deliver them again");
        await Expect(page.Locator("#replay-progress"))
            .ToHaveTextAsync(
                "Queued for delivery: 21 of 21 dead letters. Nothing is delivered while the subscription is paused."
            );
        await Expect(page.Locator("#alarms")).ToContainTextAsync("with 21 queued for delivery");
        await Expect(page.Locator("#alarms")).ToContainTextAsync("paused on request. It retains");

        receiver.Repair();
        await stage.PressAsync("Resume: hook");
        await Expect(page.Locator("main")).ToContainTextAsync("There are no dead letters.");
        await Expect(page.Locator("#replay-progress")).ToBeEmptyAsync();
        await Expect(page.Locator("#alarms")).Not.ToContainTextAsync("dead letter");
        stage.NothingIsWrong();
    }

    private static async Task RepeatAsync(int count, Func<int, Task> write)
    {
        for (var at = 0; at < count; at++)
        {
            await write(at);
        }
    }
}
