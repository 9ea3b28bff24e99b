using System.Collections.Immutable;
using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Tasks;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>Machines are replaced in real clusters, in which n1 leads.</summary>
public sealed class CanStopTests : IAsyncDisposable
{
    private const string Redundant = "GET /readyz?redundant=true";
    private const string Autopilot = "--replace-dead-voters 2s";

    private readonly ImmutableArray<Member> _members = TestNode.Members(5);
    private readonly List<HostedNode> _nodes = [];

    private HostedNode Leader => _nodes[0];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in Enumerable.Reverse(_nodes))
        {
            await node.DisposeAsync();
        }
    }

    [Fact]
    public async Task Only_voter_is_ready_but_not_redundant()
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.GetAsync("/readyz?redundant=true");

        Assert.Equal(
            (503, "[-]redundant: the cluster has fewer than three voters\nreadyz failed\n"),
            (answer.Status, answer.Text)
        );
        Assert.Equal(200, (await node.GetAsync("/readyz?redundant&exclude=redundant")).Status);
        Assert.False((await node.GetAsync("/v1/cluster/redundancy")).Json.GetProperty("degraded").GetBoolean());
    }

    [Fact]
    public async Task Without_a_leader_no_voter_may_stop()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.LoseLeader();

        var member = (await node.GetAsync("/v1/cluster/redundancy")).Json.GetProperty("members")[0];

        Assert.Equal("unknown", member.GetProperty("reason").GetProperty("code").GetString());
        Assert.Equal(503, (await node.GetAsync("/readyz?redundant&leaderless")).Status);
    }

    [Fact, Essential]
    public async Task Replacement_is_unfinished_until_the_partitions_are_repaired()
    {
        await StartThreeAsync(Autopilot);
        await Leader.DoAsync("PUT /v1/tables/carts {'leaderless':{'n':3,'partitions':8}}");
        await Leader.DoAsync("PUT /v1/tables/notes {'leaderless':{}}");
        await Leader.DoAsync("PUT /v1/placement {'paused':true}");
        await Leader.DoAsync(Redundant);

        // No answer comes from before the stop.
        await _nodes[2].StopAsync();
        Assert.Equal(503, await StatusAsync(Leader, Redundant));
        await ExpectAsync("node can-stop n2", ExitCodes.PreconditionFailed, "n3 does not respond");

        var successor = Start(3, Autopilot);
        var replica = Start(4, "--replica");
        await AwaitVotersAsync("n1 n2 n4");
        foreach (var node in (HostedNode[])[Leader, _nodes[1], successor, replica])
        {
            await node.DoAsync("GET /readyz");
            await node.UntilAsync(
                Redundant,
                answer => answer.Text.Contains("lost a replica", StringComparison.Ordinal)
            );
            Assert.Equal(503, await StatusAsync(node, Redundant));
        }

        const string Reason = "8 partitions of carts have lost a replica";
        await ExpectAsync("node can-stop n2", ExitCodes.PreconditionFailed, Reason);
        await ExpectAsync("node can-stop n5", ExitCodes.Ok, "n5 can be stopped");
        await ExpectAsync("node can-stop n3", ExitCodes.NotFound, "there is no member n3");
        await ExpectAsync("member list", ExitCodes.Ok, Reason);
        await ExpectAsync("status", ExitCodes.Ok, Reason);
        await ExpectAsync("doctor --json", exitCode: 2, Reason);
        await ExpectAsync("rolling-restart --yes", ExitCodes.Rejected, Reason);
        await Leader.UntilAsync(
            "GET /metrics",
            page => page.Text.Contains("redundancy_degraded 1", StringComparison.Ordinal)
        );

        await Leader.DoAsync("PUT /v1/placement {'paused':false}");
        await replica.DoAsync(Redundant);
        Assert.Equal(
            0,
            (await Leader.DoAsync("GET /v1/tables/carts/placement")).Json.GetProperty("degraded").GetInt32()
        );
        await ExpectAsync("node can-stop n2", ExitCodes.Ok, "n2 can be stopped");
    }

    [Fact, Long]
    public async Task Rebalancing_leaves_the_cluster_redundant()
    {
        await StartThreeAsync("");
        await Leader.DoAsync("PUT /v1/tables/carts {'leaderless':{'n':3,'partitions':8}}");
        await Leader.DoAsync("PUT /v1/placement {'paused':true}");
        var learner = Start(3, "--promote never");

        await Leader.UntilAsync(
            "GET /v1/tables/carts/placement",
            table => table.Json.GetProperty("waiting").GetInt32() > 0
        );

        await learner.DoAsync(Redundant);
        await ExpectAsync("node can-stop n2", ExitCodes.Ok, "n2 can be stopped");
    }

    [Theory, Long]
    [InlineData("{}")]
    [InlineData("{'n':3,'partitions':8}")]
    public async Task Write_that_asked_for_one_copy_is_reported_as_undelivered(string table)
    {
        await StartThreeAsync("");
        await Leader.DoAsync($"PUT /v1/tables/notes {{'leaderless':{table}}}");
        await Leader.DoAsync("PUT /v1/tables/notes/rows/a?w=all {}");
        await Leader.DoAsync(Redundant);
        await _nodes[2].StopAsync();
        await Leader.DoAsync("PUT /v1/tables/notes/rows/b {}");
        await Leader.UntilAsync("GET /v1/cluster", view => !IsUndelivered(view));
        await _nodes[1].StopAsync();

        await Leader.DoAsync("PUT /v1/tables/notes/rows/c?w=1 {}");

        await Leader.UntilAsync("GET /v1/cluster", IsUndelivered);

        static bool IsUndelivered(Answer view) => view.Json.GetProperty("copy").GetProperty("undelivered").GetBoolean();
    }

    [Fact, Long]
    public async Task Dead_coordinator_keeps_the_replicas_running_until_it_is_removed()
    {
        await StartThreeAsync("");
        await Leader.DoAsync("PUT /v1/tables/notes {'leaderless':{}}");
        var learner = Start(3, "--promote never");
        await learner.DoAsync("PUT /v1/tables/notes/rows/a?w=1 {}");
        await learner.DoAsync(Redundant);

        await learner.StopAsync();

        Assert.Equal(503, await StatusAsync(Leader, Redundant));
        await ExpectAsync("node can-stop n3", ExitCodes.PreconditionFailed, "that n4 has coordinated");
        await ExpectAsync("node can-stop n4", ExitCodes.Ok, "n4 can be stopped");
        await Leader.DoAsync("DELETE /v1/members/n4?dead=true");
        await Leader.DoAsync(Redundant);
    }

    [Fact, Long]
    public async Task Follower_with_a_low_disk_needs_both_other_voters()
    {
        Start(0, "");
        Start(1, "");
        await AwaitVotersAsync("n1 n2");
        Start(2, "--disk-reserve 1TiB");
        await AwaitVotersAsync("n1 n2 n3");

        await Leader.UntilAsync(Redundant, answer => answer.Text.Contains("low on disk", StringComparison.Ordinal));

        await ExpectAsync("node can-stop n2", ExitCodes.PreconditionFailed, "n3 is low on disk space");
        await ExpectAsync("node can-stop n3", ExitCodes.Ok, "n3 can be stopped");
        await ExpectAsync("status", exitCode: null, "3 of 3 voters work, and no more can fail");
    }

    [Fact, Long]
    public async Task Member_that_lacks_a_few_large_entries_has_not_caught_up()
    {
        await StartThreeAsync("");
        await Leader.DoAsync(Redundant);
        Assert.True(HasCaughtUp(await Leader.DoAsync("GET /v1/members")));
        await _nodes[2].StopAsync();
        var value = new string('x', 1_000_000);

        for (var key = 0; key < 20; key++)
        {
            await Leader.DoAsync($"PUT /v1/kv/{key} '{value}'");
        }

        Assert.False(HasCaughtUp(await Leader.DoAsync("GET /v1/members")));

        static bool HasCaughtUp(Answer list) =>
            list.Json.GetProperty("members")[2].GetProperty("caughtUp").GetBoolean();
    }

    [Fact, Long]
    public async Task Loss_is_accepted_with_exit_code_0_while_a_member_is_down()
    {
        await StartThreeAsync("");
        await Leader.DoAsync("PUT /v1/tables/notes {'leaderless':{}}");
        await Leader.DoAsync(Redundant);
        await _nodes[2].StopAsync();

        await ExpectAsync("table compare notes", ExitCodes.Unavailable, "not finished");
        await ExpectAsync("table compare notes --accept-loss", ExitCodes.Ok, "not finished");
    }

    [Theory, Long]
    [InlineData("c")]
    [InlineData("a")]
    public async Task Spare_in_the_dead_voters_zone_replaces_it(string startedIn)
    {
        await StartThreeAsync(Autopilot);
        await Leader.DoAsync("PUT /v1/tables/notes {'leaderless':{}}");
        await Start(3, $"{Autopilot} --zone a").DoAsync("GET /readyz");
        await Start(4, $"{Autopilot} --zone {startedIn}").DoAsync("GET /readyz");
        await Leader.UntilAsync("GET /v1/members", list => list.Text.Split("nodeZone").Length == 6);
        if (startedIn != "c")
        {
            await Leader.DoAsync("PATCH /v1/members/n5 {'zone':'c'}");
        }

        await _nodes[2].StopAsync();

        await Leader.UntilAsync(
            "GET /metrics",
            page => page.Text.Contains("voters_replaced_total 1", StringComparison.Ordinal)
        );
        Assert.Equal("n1 n2 n5", VotersIn(await Leader.DoAsync("GET /v1/members")));
        await Leader.DoAsync("PATCH /v1/members/n2 {'zone':'a'}");
        await ExpectAsync("doctor --json", exitCode: null, "the zone a has 2 of the 3 voters (n1, n2)");
    }

    [Fact, Long]
    public async Task Replacing_an_unreachable_member_needs_dead()
    {
        await StartThreeAsync("");
        await Leader.DoAsync("PUT /v1/tables/notes {'leaderless':{}}");
        await Leader.DoAsync(Redundant);
        await _nodes[2].StopAsync();
        var successor = Start(3, "");
        await AwaitVotersAsync("n1 n2 n3 n4");
        var replace = $"member replace n3 n4 {successor.Url} {successor.Self.Peer}";

        var said = await ExpectAsync($"{replace} --timeout 5s", exitCode: null, "n4 is a voter now, but n3");
        Assert.Contains("add --dead", said, StringComparison.Ordinal);
        Assert.DoesNotContain("nothing was done", said, StringComparison.Ordinal);

        await ExpectAsync($"{replace} --dead", ExitCodes.Ok, "n4");
        Assert.Equal("n1 n2 n4", VotersIn(await Leader.DoAsync("GET /v1/members")));
        await successor.DoAsync(Redundant);
    }

    [Theory, Essential]
    [InlineData("{}")]
    [InlineData("{'n':3,'partitions':4}")]
    public async Task Unreachable_member_stays_until_it_is_declared_dead(string leaderless)
    {
        await StartThreeAsync("");
        await Leader.DoAsync($"PUT /v1/tables/notes {{'leaderless':{leaderless}}}");
        await Leader.DoAsync(Redundant);
        var listed = (await Leader.DoAsync("POST /v3/cluster/member/list {}")).Json.GetProperty("members");
        var etcdId = listed.EnumerateArray().Single(one => one.GetProperty("name").ValueEquals("n3")).GetProperty("ID");
        await _nodes[2].StopAsync();

        // A demotion loses no row, and is no way around the declaration.
        await Leader.DoAsync("PATCH /v1/members/n3 {'role':'learner'}");
        var refused = await Leader.UntilAsync(
            "DELETE /v1/members/n3",
            answer => answer.Status == 200 || answer.Text.Contains("--dead", StringComparison.Ordinal)
        );

        Assert.Equal((409, "not-applied"), (refused.Status, refused.Outcome));
        Assert.Equal(503, await StatusAsync(Leader, $"POST /v3/cluster/member/remove {{'ID':'{etcdId}'}}"));
        var removed = await Leader.DoAsync("DELETE /v1/members/n3?dead=true");
        Assert.Contains("without transferring its rows", removed.Text, StringComparison.Ordinal);
    }

    private static async Task<int> StatusAsync(HostedNode node, string request) =>
        (await node.UntilAsync(request, _ => true)).Status;

    private static string VotersIn(Answer list) =>
        list.Status != 200
            ? ""
            : string.Join(
                ' ',
                list.Json.GetProperty("members")
                    .EnumerateArray()
                    .Where(member => member.GetProperty("role").ValueEquals("voter"))
                    .Select(member => member.GetProperty("id").GetString())
            );

    private HostedNode Start(int index, string options)
    {
        var joining = index == 0 ? "--election-timeout 2s" : $"--election-timeout 10s --join {Leader.Url}";
        _nodes.Add(new HostedNode(faults: null, _members[index], $"{joining} {options}".Trim()));
        return _nodes[^1];
    }

    /// <summary>Starts voters in the zones a, b and c.</summary>
    private async Task StartThreeAsync(string options)
    {
        foreach (var (index, zone) in "abc".Index())
        {
            Start(index, $"--zone {zone} {options}");
        }

        await AwaitVotersAsync("n1 n2 n3");
    }

    private Task<Answer> AwaitVotersAsync(string voters) =>
        Leader.UntilAsync("GET /v1/members", list => VotersIn(list) == voters);

    private async Task<string> ExpectAsync(string command, int? exitCode, string text)
    {
        var prompt = new Prompt { Endpoints = _nodes[1].Url, Clock = TimeProvider.System };
        var code = await prompt.RunAsync(command.Split(' '));
        var said = prompt.Out + prompt.Error;
        Assert.True(
            code == (exitCode ?? code) && said.Contains(text, StringComparison.Ordinal),
            $"{command}: {code}, {said}"
        );
        return said;
    }
}
