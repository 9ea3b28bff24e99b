using System.Globalization;
using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl rolling-restart</c> against three scripted nodes.</summary>
public sealed class RollingRestartTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("raftctl-restart-");
    private readonly Dictionary<string, Scripted> _nodes = [];
    private string _leader = "n1";
    private bool _saysWhoHasCaughtUp = true;
    private int _stateVersion = UpgradeState.Floor;

    public async ValueTask InitializeAsync()
    {
        foreach (var id in (string[])["n1", "n2", "n3"])
        {
            var scripted = _nodes[id] = new Scripted(id, await FakeNode.StartAsync());
            foreach (var target in (string[])["/v1/cluster/drain", "/v1/cluster/undrain"])
            {
                _ = scripted.Node.Respond(
                    "POST",
                    target,
                    asked => Drain(asked, target.EndsWith("/drain", StringComparison.Ordinal))
                );
            }

            _ = scripted.Node.Respond(
                "GET",
                "/v1/node",
                _ =>
                    scripted.State == "partitioned"
                        ? (200, """{"node":"n3","peers":[{"id":"n1","linkFailure":"timed out"}]}""", [])
                        : (404, "", [])
            );
            _ = scripted.Node.On(
                "GET",
                "/v1/cluster/redundancy",
                200,
                """{"redundant":true,"degraded":false,"problems":[],"members":[]}"""
            );
            _ = scripted.Node.Respond("GET", "/v1/members", _ => (200, Members(), []));
            _ = scripted.Node.Respond(
                "GET",
                "/readyz?verbose",
                _ =>
                    scripted.State == "hung while idle" || (scripted.State == "hangs later" && _nodes["n2"].Drained)
                        ? (503, "[+]leader: ok\n[-]store: the disk has not responded for 3 s\n", [])
                        : (200, "", [])
            );
            _ = scripted.Node.Respond(
                "GET",
                "/v1/cluster",
                _ => scripted.IsUp ? (200, View(scripted), []) : (503, "", [])
            );
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var scripted in _nodes.Values)
        {
            await scripted.Node.DisposeAsync();
        }

        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Followers_first_the_leader_last_each_drained_restarted_and_undrained()
    {
        var prompt = Prompt();

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Equal(
            [
                "n2 drained",
                "n2 restarted",
                "n2 undrained",
                "n3 drained",
                "n3 restarted",
                "n3 undrained",
                "n1 drained",
                "n1 restarted",
                "n1 undrained",
            ],
            Happened()
        );
        Assert.Contains("done: n2, n3, n1", prompt.Out, StringComparison.Ordinal);
        Assert.Contains("n1: drained; n2 leads", prompt.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_yes_the_order_is_shown_and_nothing_is_done()
    {
        _leader = "n2";
        var prompt = Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("rolling-restart", "--exec", Exec));

        Assert.Contains("would restart n1, then n3, then n2", prompt.Out, StringComparison.Ordinal);
        Assert.Contains("Add --yes to start.", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Fact]
    public async Task Restart_goes_on_where_it_was_stopped()
    {
        var prompt = Prompt();

        Assert.Equal(
            ExitCodes.Ok,
            await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes", "--skip", "n2,n1")
        );

        Assert.Equal(["n3 drained", "n3 restarted", "n3 undrained"], Happened());
    }

    [Theory]
    [InlineData("down", "n3 can't be reached")]
    [InlineData("stalled", "n3 is unhealthy: its disk is stalled")]
    [InlineData("hung while idle", "n3 is unhealthy: the disk has not responded")]
    [InlineData("silent", "n3 is unhealthy: the leader n1 has had no contact with it for 12 s")]
    [InlineData("partitioned", "n3 can't connect to n1: timed out")]
    [InlineData("behind", "n3 has not caught up with the leader")]
    [InlineData("rebuilding", "n3 is being rebuilt: its log was damaged")]
    [InlineData("drained", "n3 is drained, and could not become the leader: run 'raftctl node undrain n3'")]
    [InlineData("learner", "2 of the 2 voters are needed to commit anything, and without n2 only 1 would be left")]
    [InlineData("leaderless", "n1 reports no leader")]
    public async Task Rolling_restart_stops_no_node_while_another_is_unhealthy(string state, string why)
    {
        _nodes["n3"].State = state;
        _leader = state == "leaderless" ? "" : _leader;
        var prompt = Prompt();

        Assert.Equal(
            ExitCodes.Rejected,
            await prompt.RunAsync(
                "rolling-restart",
                "--exec",
                Exec,
                "--yes",
                "--skip",
                state == "learner" ? "n3" : "n1"
            )
        );

        Assert.Contains(
            $"n2 can't be restarted now: {(state == "leaderless" ? "the cluster has no leader" : why)}",
            prompt.Error,
            StringComparison.Ordinal
        );
        Assert.Contains("continues from here", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Fact]
    public async Task A_command_that_fails_ends_it_with_what_to_do()
    {
        var prompt = Prompt();

        Assert.Equal(
            ExitCodes.Local,
            await prompt.RunAsync("rolling-restart", "--exec", ">&2 echo no such unit {node}&& exit 5", "--yes")
        );

        Assert.Contains(
            "the command that restarts n2 ended with exit code 5: no such unit n2",
            prompt.Error,
            StringComparison.Ordinal
        );
        Assert.Contains("n2 is still running, and is no longer drained.", prompt.Error, StringComparison.Ordinal);
        Assert.Contains("No node was restarted.", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(["n2 drained", "n2 undrained"], Happened());
    }

    [Fact]
    public async Task A_command_that_restarts_nothing_is_found_out()
    {
        var prompt = Prompt();

        Assert.Equal(
            ExitCodes.Unavailable,
            await prompt.RunAsync("rolling-restart", "--exec", "exit 0", "--yes", "--within", "20s")
        );

        Assert.Contains("n2 is not back within 20s: n2 was not restarted", prompt.Error, StringComparison.Ordinal);
        Assert.Contains("add it to --skip", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_does_not_come_back_ends_it_before_the_next_one()
    {
        _nodes["n3"].ComesBack = false;
        var prompt = Prompt();

        Assert.Equal(
            ExitCodes.Unavailable,
            await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes", "--within", "20s", "--json")
        );

        using var said = JsonDocument.Parse(prompt.Error.Trim().Split('\n')[^1]);
        Assert.Equal(
            "n3 is not back within 20s: n3 can't be reached",
            said.RootElement.GetProperty("message").GetString()
        );
        Assert.EndsWith(
            "The same command with --skip n2 continues from here.",
            said.RootElement.GetProperty("hint").GetString(),
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("n1 drained", Happened());
        Assert.Equal(
            ["drained", "restarting", "back", "drained", "restarting"],
            prompt.Out.Trim().Split('\n').Select(line => JsonElement.Parse(line).GetProperty("event").GetString())
        );
    }

    [Fact]
    public async Task Disk_that_hangs_during_the_drain_stops_it_too()
    {
        _nodes["n3"].State = "hangs later";

        Assert.Equal(ExitCodes.Rejected, await Prompt().RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Equal(["n2 drained", "n2 undrained"], Happened());
    }

    [Fact]
    public async Task Node_with_unusable_tls_files_is_not_stopped()
    {
        _ = _nodes["n2"].Node.On("GET", "/v1/node", 200, """{"node":"n2","certificate":{"filesProblem":"no key"}}""");

        Assert.Equal(ExitCodes.Rejected, await Prompt().RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Empty(Happened());
    }

    [Fact]
    public async Task First_node_that_stays_away_is_not_said_to_be_untouched()
    {
        _nodes["n2"].ComesBack = false;
        var prompt = Prompt();

        _ = await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes", "--within", "2s");

        Assert.Contains("No other node was restarted.", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rotation_names_the_member_that_is_down()
    {
        var file = Path.Combine(_folder.FullName, "token");
        File.WriteAllText(file, "the-token-of-the-administrators");
        _ = _nodes["n1"]
            .Node.On("GET", "/v1/whoami", 200, """{"name":"admin-token-file","role":"admin"}""")
            .On("GET", "/v1/node", 200, """{"node":"n1"}""")
            .On("GET", "/v1/members", 200, Members())
            .On("GET", "/v1/cluster", 200, View(_nodes["n1"]));
        await _nodes["n2"].Node.DisposeAsync();
        var prompt = new Prompt { Endpoints = _nodes["n1"].Node.Url, TokenFile = file };

        Assert.Equal(ExitCodes.Unavailable, await prompt.RunAsync("token", "rotate", "--exec", Exec));

        Assert.StartsWith("raftctl: n2 can't be reached", prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("raftctl up", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rejected_drain_restarts_nothing()
    {
        foreach (var scripted in _nodes.Values)
        {
            _ = scripted.Node.Problem("POST", "/v1/cluster/drain", 409, "leader-not-changed", "not-applied");
        }

        var prompt = Prompt();

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Contains("n2 can't be drained: ", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Theory]
    [InlineData("", "Run 'raftctl upgrade finish' first.")]
    [InlineData("down", "Run 'raftctl upgrade finish' first.")]
    [InlineData("old", "held back by n3. On 0.8.0, restart without --state-version")]
    public async Task Below_the_floor_it_starts_nothing_and_says_what_to_do(string state, string advice)
    {
        (_stateVersion, _nodes["n3"].State) = (UpgradeState.Floor - 1, state);
        var prompt = Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Contains($"the cluster has state version {_stateVersion}, but", prompt.Error, StringComparison.Ordinal);
        Assert.Contains(advice, prompt.Error, StringComparison.Ordinal);
        Assert.Contains("use that release's raftctl", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Fact]
    public async Task No_node_is_stopped_while_none_reports_the_redundancy()
    {
        foreach (var scripted in _nodes.Values)
        {
            _ = scripted.Node.Problem("GET", "/v1/cluster/redundancy", 404, "no-such-resource", "not-applied");
        }

        var prompt = Prompt();

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Contains("no node has reported the redundancy", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Theory]
    [InlineData("member-unavailable", "n3 has not caught up with the leader", false)]
    [InlineData("disk-low", "n3 is low on disk space", true)]
    public async Task No_node_is_stopped_if_writes_would_not_go_on(string code, string detail, bool saysCaughtUp)
    {
        _saysWhoHasCaughtUp = saysCaughtUp;
        var why = $$"""{"code":"{{code}}","detail":"{{detail}}","node":"n3"}""";
        _ = _nodes["n1"]
            .Node.On(
                "GET",
                "/v1/cluster/redundancy",
                200,
                $$"""
                {"redundant":false,"degraded":true,"problems":[{{why}}],
                "members":[{"id":"n2","reason":{{why}},"canStop":false}]}
                """
            );
        var prompt = Prompt();

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("rolling-restart", "--exec", Exec, "--yes"));

        Assert.Contains($"n2 can't be restarted now: {detail}", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Happened());
    }

    [Fact]
    public async Task A_stranger_in_skip_is_wrong_usage()
    {
        var prompt = Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("rolling-restart", "--yes", "--skip", "n9"));
        Assert.Contains("there is no member n9", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Usage, await Prompt().RunAsync("rolling-restart", "--yes", "--skip", "n1,n2,n3"));
    }

    private string Log => Path.Combine(_folder.FullName, "log");

    /// <summary>What a supervisor would do: here it is only noted, and the scripted node sees its name.</summary>
    private string Exec => $"echo {{node}} restarted>> \"{Log}\"";

    private string[] Happened() => File.Exists(Log) ? File.ReadAllLines(Log) : [];

    private (int, string, (string, string)[]) Drain(FakeNode.Asked asked, bool drained)
    {
        using var body = JsonDocument.Parse(asked.Body);
        var id = body.RootElement.GetProperty("node").GetString()!;
        File.AppendAllText(Log, $"{id} {(drained ? "drained" : "undrained")}\n");
        _nodes[id].Drained = drained;
        if (drained && _leader == id)
        {
            _leader = _nodes.Keys.First(other => other != id);
        }

        return (200, $$"""{"leader":{{Leader()}},"term":4}""", []);
    }

    private string Leader() =>
        _leader.Length == 0 ? "null" : $$"""{"id":"{{_leader}}","url":"{{_nodes[_leader].Node.Url}}"}""";

    private string Members() =>
        $$"""
        {"cluster":"c","clusterId":"000000000000004d","epoch":1,"index":7,"term":2,"committed":true,"members":[{{string.Join(',', _nodes.Values.Select(node => $$"""
        {"id":"{{node.Id}}","role":"{{(node.State == "learner" ? "learner" : "voter")}}","url":"{{node.Node.Url}}","peer":"127.0.0.1:2","lag":5,{{(_saysWhoHasCaughtUp ? $"\"caughtUp\":{(node.State == "behind" ? "false" : "true")}," : "")}}"lastContactMs":1}
        """))}}]}
        """;

    private string View(Scripted node)
    {
        var restarts = Happened().Count(line => line == $"{node.Id} restarted");
        var started = DateTimeOffset.UnixEpoch.AddHours(restarts).ToString("O", CultureInfo.InvariantCulture);
        var drained = node.Drained || node.State == "drained";
        return $$"""
            {"id":"c","node":"{{node.Id}}","role":"{{(
                node.Id == _leader ? "leader" : "follower"
            )}}","leader":{{Leader()}},"term":3,
            "revision":9,"version":"1.0.0","pid":7,"started":"{{started}}","drained":{{(drained ? "true" : "false")}},
            {{(node.State == "rebuilding" ? "\"rebuilding\":\"its log was damaged\"," : "")}}
            "stateVersion":{{_stateVersion}},"ownStateVersion":{{UpgradeState.Floor - (node.State == "old" ? 1 : 0)}},
            "diskHealth":"{{(node.State == "stalled" ? "stalled" : "ok")}}",
            "members":[{"id":"n3","lastContactMs":{{(_nodes["n3"].State == "silent" ? 12_000 : 1)}}}]}
            """;
    }

    private Prompt Prompt() => new() { Endpoints = string.Join(',', _nodes.Values.Select(node => node.Node.Url)) };

    private sealed class Scripted(string id, FakeNode node)
    {
        public string Id => id;

        public FakeNode Node => node;

        public string State { get; set; } = "";

        public bool ComesBack { get; set; } = true;

        public bool Drained { get; set; }

        /// <summary>One that doesn't come back is down from the moment it is drained.</summary>
        public bool IsUp => State != "down" && (ComesBack || !Drained);
    }
}
