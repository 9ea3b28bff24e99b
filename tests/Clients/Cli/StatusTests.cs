using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class StatusTests
{
    [Fact]
    public async Task Status_shows_members_that_only_a_node_knows_and_names_absent_ones()
    {
        await using var one = await FakeNode.StartAsync();
        await using var two = await FakeNode.StartAsync();
        var gone = await FakeNode.StartAsync();
        var away = gone.Url;
        await gone.DisposeAsync();
        var members =
            $$"""[{"id":"n1","url":"{{one.Url}}"},{"id":"n2","url":"{{two.Url}}"},{"id":"n3","url":"{{away}}"}]""";
        _ = one.On("GET", "/v1/cluster", 200, View("n1", "leader", commit: 50, applied: 50, "aa", members));
        _ = two.On(
            "GET",
            "/v1/cluster",
            200,
            View("n2", "follower", commit: 48, applied: 41, "bb", members, revision: 33)
        );
        var (table, json) = (new Prompt { Endpoints = one.Url }, new Prompt { Endpoints = one.Url });

        Assert.Equal(ExitCodes.Ok, await table.RunAsync("status"));
        Assert.Contains("n3 is unreachable", table.Error, StringComparison.Ordinal);
        Assert.Contains("leader", table.Out, StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Ok, await json.RunAsync("status", "--json"));
        using var said = JsonDocument.Parse(json.Out);
        Assert.Equal("n1", said.RootElement.GetProperty("leader").GetString());
        var nodes = said.RootElement.GetProperty("nodes").EnumerateArray().ToArray();
        Assert.Equal(["n1", "n2", "n3"], nodes.Select(node => node.GetProperty("id").GetString()));
        Assert.Equal(9, nodes[1].GetProperty("lag").GetInt64());
        Assert.False(nodes[2].GetProperty("reachable").GetBoolean());
    }

    [Fact]
    public async Task Archive_is_shown_with_its_lag_upload_and_error()
    {
        await using var node = await FakeNode.StartAsync();
        const string Backup = """
            "backup":{"folder":"s3://vault","error":"403","archivedRevision":7,"archiveLagSeconds":94.2,
            "archiveEverySeconds":10,"upload":{"file":"f","bytes":1048576,"expectedBytes":3145728}},"members"
            """;
        var view = View("n1", "leader", 50, 50, "aa", "[]").Replace("\"members\"", Backup, StringComparison.Ordinal);
        _ = node.On("GET", "/v1/cluster", 200, view);
        var (text, json) = (new Prompt { Endpoints = node.Url }, new Prompt { Endpoints = node.Url });

        Assert.Equal(ExitCodes.Ok, await text.RunAsync("status"));
        Assert.Contains("n1 reaches revision 7 and is at most 1m 35s behind.", text.Out, StringComparison.Ordinal);
        Assert.Contains("a backup to s3://vault: 1 MiB of about 3 MiB.", text.Out, StringComparison.Ordinal);
        Assert.Contains("the backups of n1 fail: 403", text.Error, StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Ok, await json.RunAsync("status", "--json"));
        var backup = JsonElement.Parse(json.Out).GetProperty("nodes")[0].GetProperty("backup");
        Assert.Equal(94.2, backup.GetProperty("archiveLagSeconds").GetDouble());
    }

    [Fact]
    public async Task Different_versions_are_told_with_the_state_version_of_the_cluster()
    {
        await using var one = await FakeNode.StartAsync();
        await using var two = await FakeNode.StartAsync();
        string Of(string node, string role, string version, int own) =>
            View(node, role, 50, 50, "aa", "[]")
                .Replace(
                    "\"members\"",
                    $"\"version\":\"{version}\",\"stateVersion\":2,\"ownStateVersion\":{own},\"members\"",
                    StringComparison.Ordinal
                );
        _ = one.On("GET", "/v1/cluster", 200, Of("n1", "leader", "1.0.0", 2));
        _ = two.On("GET", "/v1/cluster", 200, Of("n2", "follower", "1.1.0", 3));
        var (mixed, same, json) = (new Prompt(), new Prompt { Endpoints = one.Url }, new Prompt());

        Assert.Equal(ExitCodes.Ok, await mixed.RunAsync("status", "--endpoints", $"{one.Url},{two.Url}"));
        Assert.Contains(
            "the nodes run different versions: n1 1.0.0 (applies state version 2), n2 1.1.0 (applies state version 3); the cluster's state version is 2",
            mixed.Error,
            StringComparison.Ordinal
        );

        Assert.Equal(ExitCodes.Ok, await same.RunAsync("status"));
        Assert.Empty(same.Error);

        Assert.Equal(ExitCodes.Ok, await json.RunAsync("status", "--json", "--endpoints", $"{one.Url},{two.Url}"));
        Assert.Empty(json.Error);
        using var said = JsonDocument.Parse(json.Out);
        Assert.Equal(
            ["1.0.0 2 2", "1.1.0 2 3"],
            said.RootElement.GetProperty("nodes")
                .EnumerateArray()
                .Select(node =>
                    $"{node.GetProperty("version")} {node.GetProperty("stateVersion")} {node.GetProperty("ownStateVersion")}"
                )
        );
    }

    [Theory]
    [InlineData("status")]
    [InlineData("status", "--json")]
    [InlineData("doctor")]
    [InlineData("bundle")]
    [InlineData("failover")]
    public async Task Without_a_good_token_it_is_6_and_nobody_is_told_to_start_nodes(params string[] words)
    {
        await using var one = await FakeNode.StartAsync();
        _ = one.Problem("GET", "/v1/cluster", 401, "unauthenticated", "not-applied");
        var prompt = new Prompt { Endpoints = one.Url };

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync(words));
        Assert.Contains("--token-file", prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("raftctl up", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_can_be_read_in_80_columns_and_no_address_is_broken()
    {
        await using var one = await FakeNode.StartAsync();
        _ = one.On(
            "GET",
            "/v1/cluster",
            200,
            View(
                "n1",
                "leader",
                123_456_789,
                123_456_789,
                "0123456789abcdef0123456789abcdef",
                "[]",
                revision: 98_765_432
            )
        );
        var (narrow, plain) = (
            new Prompt { Endpoints = one.Url, IsInteractive = true },
            new Prompt { Endpoints = one.Url }
        );

        Assert.Equal(ExitCodes.Ok, await narrow.RunAsync("status"));
        Assert.Contains(one.Url, narrow.Out, StringComparison.Ordinal);
        Assert.Contains("98765432", narrow.Out, StringComparison.Ordinal);
        Assert.All(narrow.Lines, line => Assert.InRange(line.Length, 0, 80));

        Assert.Equal(ExitCodes.Ok, await plain.RunAsync("status"));
        Assert.All(plain.Lines, line => Assert.InRange(line.Length, 0, 80));
        Assert.Equal(ExitCodes.Ok, await plain.RunAsync("status", "--wide"));
        Assert.Contains("0123456789abcdef0123456789abcdef", plain.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Https_address_of_a_node_without_certificates_is_told_to_use_http()
    {
        await using var one = await FakeNode.StartAsync();
        var prompt = new Prompt { Endpoints = one.Url.Replace("http://", "https://", StringComparison.Ordinal) };

        Assert.Equal(ExitCodes.Unavailable, await prompt.RunAsync("get", "a"));
        Assert.Contains("--endpoints must begin with http://", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(2, prompt.Error.Split("must begin with").Length);
    }

    [Theory]
    [InlineData("get a", ExitCodes.Unavailable)]
    [InlineData("put a 1", ExitCodes.OutcomeUnknown)]
    [InlineData("status", ExitCodes.Unavailable)]
    [InlineData("failover", ExitCodes.Unavailable)]
    public async Task Port_that_closes_without_a_response_gets_the_hint_of_https(string line, int code)
    {
        using var port = new TcpListener(IPAddress.Loopback, 0);
        port.Start();
        var prompt = new Prompt { Endpoints = $"{port.LocalEndpoint}" };
        var cancellation = TestContext.Current.CancellationToken;

        var run = prompt.RunAsync(line.Split(' '));
        // They stay open until the end, because a close with unread bytes would be a reset.
        var connections = new List<Socket>();
        while (port.AcceptSocketAsync(cancellation).AsTask() is var next && await Task.WhenAny(run, next) == next)
        {
            connections.Add(await next);
            connections[^1].Shutdown(SocketShutdown.Send);
        }

        connections.ForEach(static connection => connection.Dispose());
        Assert.Equal(code, await run);
        Assert.Contains("--endpoints must begin with https://", prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("raftctl up", prompt.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("leader", "learner", "1 of 1 voter works. n1 leads.")]
    [InlineData("candidate", "voter", "1 of 2 voters work, which is not a majority. There is no leader.")]
    public async Task Status_begins_with_how_many_voters_work(string role, string absentRole, string sentence)
    {
        await using var node = await FakeNode.StartAsync();
        var members = $$"""[{"id":"n1","role":"voter"},{"id":"n2","role":"{{absentRole}}"}]""";
        _ = node.On("GET", "/v1/cluster", 200, View("n1", role, 0, 0, "aa", members));
        var prompt = new Prompt { Endpoints = node.Url };

        _ = await prompt.RunAsync("status");

        Assert.Equal(sentence, prompt.Lines[0]);
        Assert.Equal(role != "leader", prompt.Error.Contains("Run 'raftctl doctor'", StringComparison.Ordinal));
    }

    [Theory, InlineData("leader", ExitCodes.Unavailable), InlineData("follower", ExitCodes.Ok)]
    public async Task Stalled_disk_is_named_and_fails_only_in_the_leader(string role, int code)
    {
        await using var one = await FakeNode.StartAsync();
        await using var two = await FakeNode.StartAsync();
        const string Stalled = """[],"diskHealth":"stalled","diskProblem":"its disk is stalled" """;
        _ = one.On("GET", "/v1/cluster", 200, View("n1", role, 5, 5, "aa", Stalled));
        _ = two.On("GET", "/v1/cluster", 200, View("n2", role == "leader" ? "follower" : "leader", 5, 5, "aa", "[]"));
        var prompt = new Prompt { Endpoints = $"{one.Url},{two.Url}" };

        Assert.Equal(code, await prompt.RunAsync("status"));
        Assert.Contains("stalled", prompt.Out, StringComparison.Ordinal);
        Assert.Contains("n1: its disk is stalled", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_a_leader_it_is_4()
    {
        await using var one = await FakeNode.StartAsync();
        _ = one.On("GET", "/v1/cluster", 200, View("n1", "candidate", 5, 5, "aa", "[]"));
        var prompt = new Prompt { Endpoints = one.Url };

        Assert.Equal(ExitCodes.Unavailable, await prompt.RunAsync("status"));
        Assert.Contains("no reachable node is the leader", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Different_hashes_at_one_revision_are_8()
    {
        await using var one = await FakeNode.StartAsync();
        await using var two = await FakeNode.StartAsync();
        _ = one.On("GET", "/v1/cluster", 200, View("n1", "leader", 50, 50, "aa", "[]"));
        _ = two.On("GET", "/v1/cluster", 200, View("n2", "follower", 50, 50, "bb", "[]"));
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.ReplicasDiffer, await prompt.RunAsync("status", "--endpoints", $"{one.Url},{two.Url}"));
        Assert.Contains("different state hashes", prompt.Error, StringComparison.Ordinal);
        Assert.Contains(" bb ", prompt.Out, StringComparison.Ordinal);
    }

    internal static string View(
        string node,
        string role,
        long commit,
        long applied,
        string hash,
        string members,
        long revision = 40
    ) =>
        $$"""
            {"id":"c","epoch":1,"node":"{{node}}","role":"{{role}}","leader":null,"term":3,"commitIndex":{{commit}},
            "appliedIndex":{{applied}},"revision":{{revision}},"stateHash":"{{hash}}","members":{{members}}}
            """;
}
