using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>What raftctl's commands say of the state version.</summary>
public sealed class UpgradeStateTests
{
    private const string Finish = "Run 'raftctl upgrade finish' when you no longer need to roll back";

    /// <summary>The cluster's state version, those that n1 and n2 can apply, the sentence, the doctor's advice.</summary>
    public static TheoryData<int, int, int?, string, string?> States =>
        new()
        {
            { 21, 21, 21, "state version 21: the newest formats", null },
            { 20, 21, 20, "state version 20 of 21: held back by n2", null },
            { 20, 21, 21, "state version 20 of 21: a rollback is possible until 'raftctl upgrade finish'", Finish },
            { 20, 21, null, "state version 20 of 21: held back by n2 (down)", Finish },
            { 7, 21, 21, BelowFloor, "Start a majority of the voters on this release." },
            { 7, UpgradeState.Floor, 21, BelowFloor, "Run 'raftctl upgrade finish' first." },
            { 7, 21, 7, BelowFloor, "The version is held back by n2. On 0.8.0, restart without --state-version" },
        };

    private static string BelowFloor =>
        $"the cluster has state version 7, but this release needs at least {UpgradeState.Floor}";

    [Theory, MemberData(nameof(States))]
    public async Task Status_and_doctor_say_how_far_the_upgrade_is(
        int used,
        int first,
        int? second,
        string sentence,
        string? advice
    )
    {
        await using var n1 = await FakeNode.StartAsync();
        await using var n2 = await FakeNode.StartAsync();
        _ = n1.On("GET", "/v1/cluster", 200, View("n1", "leader", first));
        _ = n2.On("GET", "/v1/cluster", second is null ? 503 : 200, View("n2", "follower", second ?? 0));
        var (status, doctor) = (new Prompt { Endpoints = n1.Url }, new Prompt { Endpoints = n1.Url });

        _ = await status.RunAsync("status");
        _ = await doctor.RunAsync("doctor", "--json");

        Assert.Contains(sentence, status.Lines);
        var findings = JsonElement.Parse(doctor.Out).GetProperty("findings").EnumerateArray();
        var found = findings.Where(one => one.GetProperty("what").GetString() == sentence).ToList();
        Assert.Equal(advice is null ? 0 : 1, found.Count);
        Assert.All(found, one => Assert.Equal("note", one.GetProperty("severity").GetString()));
        Assert.All(
            found,
            one => Assert.StartsWith(advice, one.GetProperty("do").GetString(), StringComparison.Ordinal)
        );

        string View(string node, string role, int own) =>
            StatusTests.View(
                node,
                role,
                50,
                50,
                "aa",
                $$"""[{"id":"n2","url":"{{n2.Url}}"}],"stateVersion":{{used}},"ownStateVersion":{{own}}"""
            );
    }

    [Theory]
    [InlineData(""" "role":"learner","stateVersion":20""", 503, "state version 20 of 21: held back by n2 (down)")]
    [InlineData(""" "role":"learner","stateVersion":21""", 503, "state version 20 of 21: a rollback is possible")]
    [InlineData(""" "role":"voter","matchIndex":0""", 200, "1 of 2 voters work, which is not a majority")]
    public async Task Status_counts_a_member_as_its_leader_sees_it(string seen, int response, string sentence)
    {
        await using var n1 = await FakeNode.StartAsync();
        await using var n2 = await FakeNode.StartAsync();
        var members = $$"""
            [{"id":"n1","role":"voter"},{"id":"n2","url":"{{n2.Url}}",{{seen}}}],"stateVersion":20,"ownStateVersion":21
            """;
        _ = n1.On("GET", "/v1/cluster", 200, StatusTests.View("n1", "leader", 50, 50, "aa", members));
        _ = n2.On("GET", "/v1/cluster", response, StatusTests.View("n2", "follower", 50, 50, "aa", members));
        var prompt = new Prompt { Endpoints = n1.Url };

        _ = await prompt.RunAsync("status");

        Assert.Contains(sentence, prompt.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_of_a_cluster_that_has_not_begun_names_no_version()
    {
        await using var node = await FakeNode.StartAsync();
        const string members = """[{"id":"n1","role":"voter"}],"stateVersion":2,"ownStateVersion":21""";
        _ = node.On("GET", "/v1/cluster", 200, StatusTests.View("n1", "follower", 0, 0, "aa", members, revision: 0));
        var prompt = new Prompt { Endpoints = node.Url };

        _ = await prompt.RunAsync("status");

        Assert.Contains("There is no leader.", prompt.Out, StringComparison.Ordinal);
        Assert.DoesNotContain("state version", prompt.Out, StringComparison.Ordinal);
    }

    [Theory, InlineData("eu"), InlineData("us")]
    public async Task Site_check_rejects_a_site_below_the_floor(string below)
    {
        await using var eu = await FakeNode.StartAsync();
        await using var us = await FakeNode.StartAsync();
        foreach (var (node, name, other) in new[] { (eu, "eu", "us"), (us, "us", "eu") })
        {
            var version = UpgradeState.Floor - (name == below ? 1 : 0);
            _ = node.On("GET", "/v1/sites", 200, $$"""{"name":"{{name}}","items":[{"name":"{{other}}"}]}""")
                .On(
                    "GET",
                    "/v1/cluster",
                    200,
                    $$"""{"node":"n1","role":"leader","stateVersion":{{version}},"members":[]}"""
                );
        }

        var prompt = new Prompt { Endpoints = eu.Url };

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("site", "check", "us", "--their-endpoints", us.Url));
        Assert.Contains($"the site {below} has state version", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Finish_says_that_no_rollback_is_possible_or_why_it_is_rejected()
    {
        await using var node = await FakeNode.StartAsync();
        var (rejected, done) = (new Prompt { Endpoints = node.Url }, new Prompt { Endpoints = node.Url });

        _ = node.Problem("POST", "/v1/cluster/upgrade", 501, "not-supported", "not-applied");
        Assert.Equal(ExitCodes.Rejected, await rejected.RunAsync("upgrade", "finish"));
        _ = node.On("POST", "/v1/cluster/upgrade", 200, """{"stateVersion":21,"members":[]}""");
        Assert.Equal(ExitCodes.Ok, await done.RunAsync("upgrade", "finish"));

        Assert.Contains("Start every member with the new release", rejected.Error, StringComparison.Ordinal);
        Assert.Contains("state version 21; no rollback is possible", done.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Finish_at_the_previous_release_says_that_another_must_follow()
    {
        await using var node = await FakeNode.StartAsync();
        var prompt = new Prompt { Endpoints = node.Url };
        _ = node.On("POST", "/v1/cluster/upgrade", 200, $$"""{"stateVersion":{{UpgradeState.Floor}},"members":[]}""");

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("upgrade", "finish"));

        Assert.Contains("Run this command again once all nodes run this release", prompt.Out, StringComparison.Ordinal);
    }
}
