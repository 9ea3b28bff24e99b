using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl subscription</c> against a node, and what <c>doctor</c> says of subscriptions.</summary>
public sealed class SubscriptionCommandTests
{
    [Fact]
    public async Task Webhook_is_made_fails_is_replayed_and_deleted()
    {
        await using var receiver = await MockReceiver.StartAsync();
        var allowed = HostAllowList.ForWebhooks.Allow(receiver.Url.Authority, Assert.Fail);
        await using var node = await TestNode.LeaderAsync(options => options with { WebhookAllow = allowed });
        receiver.AnswerWith(500);
        var secret = await SayAsync(
            node,
            [
                "create",
                "paid",
                "{\"retries\":[],}",
                "--on",
                "insert, update",
                "--url",
                receiver.Url.ToString(),
                "--header",
                "X-Key: a:b",
                "--push-timeout",
                "5m",
            ]
        );
        await node.PutAsync($"a%1B{new string('k', 500)}", "1");

        var push = await receiver.NextAsync();
        Assert.True(push.IsSignedWith(secret));
        Assert.Equal("a:b", push.Headers["X-Key"]);
        await Eventually.HoldsAsync(
            "a dead letter",
            async () => (await SayAsync(node, "show", "paid")).Contains(" 1 dead", StringComparison.Ordinal)
        );
        var letter = await SayAsync(node, "dead", "paid");
        Assert.StartsWith($"{push.Id}\t", letter, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', letter);
        Assert.Matches("[^k]k{50,100}…\t", letter);
        Assert.DoesNotContain("a:b", await SayAsync(node, "show", "paid"), StringComparison.Ordinal);

        Assert.StartsWith("paid is paused", await SayAsync(node, "pause", "paid"), StringComparison.Ordinal);
        Assert.StartsWith("paid\tpaused\t", await SayAsync(node, "list"), StringComparison.Ordinal);
        receiver.AnswerWith(200);
        secret = await SayAsync(node, "secret", "paid");
        await SayAsync(node, "replay", "paid", "--dead");
        await SayAsync(node, "resume", "paid");
        var again = await receiver.NextAsync();
        Assert.Equal((push.Id, true), (again.Id, again.IsSignedWith(secret)));

        Assert.Equal("paid continues with the next change", await SayAsync(node, "replay", "paid", "--from", "now"));
        await SayAsync(node, "delete", "paid");
        foreach (var command in (string[])["show", "pause", "dead", "delete"])
        {
            Assert.Equal(ExitCodes.NotFound, await PromptOf(node).RunAsync("subscription", command, "paid"));
        }
    }

    [Fact]
    public async Task Create_repeats_the_same_and_changes_only_when_asked()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new Node.Features.Subscriptions.TestPusher();
        string[] create =
        [
            "create",
            "paid",
            "--prefix",
            "o/",
            "--from",
            "0",
            "--url",
            "https://a.example",
            "--header",
            "X-Key: a",
        ];
        await SayAsync(node, create);
        var made = await DefinitionAsync();

        await SayAsync(node, create);
        await SayAsync(node, [.. create, "--no-replace", "--hold", "5760m", "--on", "delete,update,insert"]);
        var refused = PromptOf(node);
        Assert.Equal(
            ExitCodes.PreconditionFailed,
            await refused.RunAsync(
                "--timeout",
                "2m",
                "subscription",
                "create",
                "paid",
                "--retries",
                "1m",
                "--no-replace"
            )
        );
        Assert.Contains("differs in", refused.Error, StringComparison.Ordinal);
        Assert.Equal(made, await DefinitionAsync());

        await SayAsync(node, "create", "paid", "--hold", "5h", "--or-change");
        Assert.Equal(made.Replace("96h", "5h", StringComparison.Ordinal), await DefinitionAsync());
        await SayAsync(node, "create", "paid", "{}", "--or-change");
        Assert.DoesNotContain("push", await DefinitionAsync(), StringComparison.Ordinal);

        await SayAsync(node, [.. create, "--format", "debezium", "--key-column"]);
        Assert.Contains("\"keyColumn\":true", await DefinitionAsync(), StringComparison.Ordinal);
        var replaced = PromptOf(node);
        Assert.Equal(ExitCodes.Ok, await replaced.RunAsync(["--timeout", "2m", "subscription", .. create]));
        Assert.Contains("which changed format, keyColumn", replaced.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", replaced.Error, StringComparison.Ordinal);
        Assert.Equal(made, await DefinitionAsync());

        var queue = PromptOf(node);
        Assert.Equal(ExitCodes.Ok, await queue.RunAsync("--timeout", "2m", "subscription", "create", "paid"));
        Assert.Contains("signing secret and headers are deleted", queue.Error, StringComparison.Ordinal);

        async Task<string> DefinitionAsync() =>
            (await node.GetAsync("/v1/subscriptions/paid")).Json.GetProperty("definition").GetRawText();
    }

    [Theory]
    [InlineData("\n", false, ExitCodes.Interrupted)]
    [InlineData("Y\r\n", false, ExitCodes.Ok)]
    [InlineData("", true, ExitCodes.Ok)]
    [InlineData("", false, ExitCodes.Ok, "--yes")]
    public async Task Create_names_what_it_removes_and_asks_a_person(
        string answer,
        bool isInScript,
        int exitCode,
        params string[] more
    )
    {
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new Node.Features.Subscriptions.TestPusher();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        string[] create = ["create", "paid", "--table", "t", "--where", "a:eq:1", "--url", "https://a.example"];
        await SayAsync(node, [.. create, "--where", "b:eq:2", "--header", "X-Key: hidden", "--hold", "5h"]);
        var prompt = new Prompt
        {
            Endpoints = node.Self.Url.ToString(),
            IsTyped = true,
            IsInteractive = true,
            IsInScript = isInScript,
            Input = answer,
        };

        var code = await prompt.RunAsync(["--timeout", "2m", "subscription", .. create, "--retries", "1m", .. more]);

        Assert.Equal(exitCode, code);
        Assert.Contains("name: hold 5h; where b:eq:2; push.headers X-Key\n", prompt.Error, StringComparison.Ordinal);
        var stored = await node.GetAsync("/v1/subscriptions/paid");
        Assert.Equal(code != ExitCodes.Ok, stored.Text.Contains("X-Key", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("replay jobs", "either --from or --dead")]
    [InlineData("replay jobs --from soon", "not 'soon'")]
    [InlineData("create jobs --most many", "--most takes an integer")]
    [InlineData("create jobs --header token", "a name, a colon and a value")]
    public async Task Wrong_words_are_named_and_nothing_is_sent(string words, string said)
    {
        await using var node = await FakeNode.StartAsync();
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(["subscription", .. words.Split(' ')]));
        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
        Assert.Empty(node.Requests);
    }

    [Fact]
    public void Doctor_warns_at_the_limits_of_the_alerts()
    {
        var fine = new SubscriptionStatus("jobs", 1, new(), SubscriptionState.Active, 5, new(3, 599));
        (SubscriptionStatus, Severity, string)[] cases =
        [
            (fine with { Held = new(4, 79, 100), FailingSeconds = 599 }, Severity.Good, "keep up"),
            (fine with { Lag = new(3, 601) }, Severity.Warning, "10m01s behind"),
            (
                fine with
                {
                    FailingSeconds = 3601,
                    LastFailure = "500",
                },
                Severity.Warning,
                "no successful delivery for 1h00m: 500"
            ),
            (fine with { Dead = 2 }, Severity.Warning, "dead letters: 2"),
            (fine with { State = SubscriptionState.Paused, Reason = "410" }, Severity.Warning, "paused: 410"),
            (
                fine with
                {
                    Held = new(4, 81, 100),
                },
                Severity.Critical,
                "will lose undelivered changes to compaction in 19s"
            ),
            (fine with { State = SubscriptionState.Lost }, Severity.Critical, "history that it needs is gone"),
        ];

        foreach (var (status, severity, what) in cases)
        {
            var finding = Assert.Single(SubscriptionChecks.Of([status]));
            Assert.Equal(severity, finding.Severity);
            Assert.Contains(what, finding.What, StringComparison.Ordinal);
        }
    }

    private static Prompt PromptOf(TestNode node) => new() { Endpoints = node.Self.Url.ToString() };

    private static async Task<string> SayAsync(TestNode node, params string[] words)
    {
        var prompt = PromptOf(node);
        Assert.True(await prompt.RunAsync(["--timeout", "2m", "subscription", .. words]) == ExitCodes.Ok, prompt.Error);
        return prompt.Out.TrimEnd();
    }
}
