using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>Whether the process works, whether it can serve, and how it sees the cluster.</summary>
public sealed class HealthTests
{
    [Fact]
    public async Task A_node_that_can_serve_says_so_with_a_line_for_each_check()
    {
        await using var node = await TestNode.LeaderAsync();

        Assert.Equal((200, "ok\n"), await TextAsync(node, "/livez"));
        Assert.Equal((200, "ok\n"), await TextAsync(node, "/readyz"));
        Assert.Equal((200, "[+]process: ok\nlivez passed\n"), await TextAsync(node, "/livez?verbose"));
        Assert.Equal(
            (
                200,
                "[+]running: ok\n[+]leader: ok\n[+]rebuilt: ok\n[+]drained: ok\n[+]applied: ok\n[+]store: ok\nreadyz passed\n"
            ),
            await TextAsync(node, "/readyz?verbose=true")
        );
    }

    [Fact]
    public async Task Slow_node_fails_only_the_speed_check_and_keeps_serving()
    {
        await using var node = await TestNode.LeaderAsync();
        var quick = await node.GetAsync("/readyz?speed");
        Assert.Equal(200, quick.Status);
        Assert.Null(quick["Raft-Slow"]);

        node.Consensus.IsSlow = true;

        Assert.Equal(503, (await node.GetAsync("/readyz?speed")).Status);
        Assert.Equal(200, (await node.GetAsync("/readyz")).Status);
        var read = await node.GetAsync("/v1/kv/a");
        Assert.Equal((404, "true"), (read.Status, read["Raft-Slow"]));
    }

    [Fact]
    public async Task Without_a_leader_it_lives_but_is_not_ready()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.LoseLeader();

        Assert.Equal(200, (await node.GetAsync("/livez")).Status);
        var answer = await node.GetAsync("/readyz");
        Assert.Equal(
            (503, "[-]leader: no leader is known\nreadyz failed\n", "1"),
            (answer.Status, answer.Text, answer["Retry-After"])
        );
    }

    [Fact, Long]
    public async Task Follower_is_not_ready_while_the_leaders_http_port_is_closed()
    {
        var members = TestNode.Members(2);
        await using var elsewhere = await TestNode.LeaderAsync();
        await using var follower = await TestNode.StartAsync(members[1], members);
        follower.Consensus.Follow(elsewhere.Consensus, members[0]);

        await follower.Logged.WhenLoggedAsync();
        var (status, text) = await TextAsync(follower, "/readyz");
        Assert.Equal(503, status);
        Assert.StartsWith("[-]leader: it can't connect to the HTTP port of the leader", text, StringComparison.Ordinal);

        await using var leader = await TestNode.StartAsync(members[0], members);
        await Eventually.HoldsAsync(
            "it is ready",
            () => Array.TrueForAll(follower.Services.Health.Checks(), check => check.Error is null)
        );
    }

    [Fact]
    public async Task A_data_folder_that_takes_no_writes_is_told()
    {
        await using var node = await TestNode.LeaderAsync();
        node.NotWritable = "disk full";

        Assert.Equal((503, "[-]store: not writable: disk full\nreadyz failed\n"), await TextAsync(node, "/readyz"));
    }

    [Fact]
    public async Task A_disk_that_hangs_is_told_and_holds_up_nobody()
    {
        await using var node = await TestNode.LeaderAsync();
        using var moves = new ManualResetEventSlim();
        var time = new FakeTimeProvider();
        var tries = 0;
        var health = new Health(
            node.Consensus,
            node.Store,
            () =>
            {
                Interlocked.Increment(ref tries);
                moves.Wait(TestContext.Current.CancellationToken);
                return null;
            },
            time
        )
        {
            TimeLimit = TimeSpan.FromMilliseconds(1),
        };

        Assert.Null(Store());
        await Eventually.HoldsAsync("the disk is tried", () => Volatile.Read(ref tries) > 0);
        time.Advance(Health.HangsAfter);
        Assert.Equal("the disk has not responded for 3 s", Store());
        time.Advance(Health.HangsAfter);
        Assert.Equal("the disk has not responded for 6 s", Store());
        Assert.Equal(1, tries);

        moves.Set();
        await Eventually.HoldsAsync("the disk answers", () => Store() is null);

        string? Store() => Assert.Single(health.Checks(), check => check.Name == "store").Error;
    }

    [Fact]
    public async Task Stalled_write_to_the_leaderless_tables_fails_readiness()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Services.Health.MaxLeaderlessWriteAge = TimeSpan.Zero;
        using var disk = new ManualResetEventSlim();
        var token = TestContext.Current.CancellationToken;
        var write = node
            .Leaderless.Local.Open()
            .ChangeTablesAsync(tables =>
            {
                disk.Wait(token);
                return tables;
            });

        await Eventually.HoldsAsync("it is reported", IsReportedAsync);
        disk.Set();
        await write;
        await Eventually.HoldsAsync("it is over", async () => !await IsReportedAsync());

        async Task<bool> IsReportedAsync() =>
            (await node.GetAsync("/readyz")).Text.Contains("[-]store: a write to the", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_cluster_is_shown_as_this_node_sees_it()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.PutAsync("a", "v");

        var mine = (await leader.GetAsync("/v1/cluster")).Json;
        var theirs = (await follower.GetAsync("/v1/cluster")).Json;

        Assert.Equal("1122334455667788", mine.GetProperty("id").GetString());
        Assert.Equal(
            ("leader", "follower"),
            (mine.GetProperty("role").GetString(), theirs.GetProperty("role").GetString())
        );
        Assert.Equal("n1", theirs.GetProperty("leader").GetProperty("id").GetString());
        Assert.Equal(mine.GetProperty("stateHash").GetString(), theirs.GetProperty("stateHash").GetString());
        Assert.Equal(32, mine.GetProperty("stateHash").GetString()!.Length);
        Assert.Equal(
            ["n1", "n2"],
            theirs.GetProperty("members").EnumerateArray().Select(member => member.GetProperty("id").GetString()!)
        );
        Assert.Equal(
            (1, 1),
            (theirs.GetProperty("appliedIndex").GetInt64(), theirs.GetProperty("revision").GetInt64())
        );
    }

    [Fact]
    public async Task Without_a_leader_it_is_ready_for_tables_that_need_none()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.LoseLeader();
        Assert.Equal((200, "ok\n"), await TextAsync(node, "/readyz?leaderless=true"));

        node.NotWritable = "disk full";
        await Eventually.HoldsAsync(
            "the disk is tried again",
            async () => (await node.GetAsync("/readyz?leaderless")).Status == 503
        );
    }

    [Fact]
    public async Task A_copy_that_is_being_filled_fails_both_checks()
    {
        await using var node = await TestNode.LeaderAsync();
        var incomplete = 2;
        var health = new Health(node.Consensus, node.Store, () => null, node.Time)
        {
            IncompleteReplicas = () => incomplete,
        };
        Assert.Equal("copies", Assert.Single(health.Checks(), check => check.Error is not null).Name);
        Assert.Equal("copies", Assert.Single(health.LeaderlessChecks(), check => check.Error is not null).Name);

        incomplete = 0;
        Assert.All(health.Checks(), check => Assert.Null(check.Error));
    }

    [Theory]
    [InlineData(
        2,
        false,
        "the other nodes have yet to copy the missing rows to "
            + "this node's replica of 2 of the leaderless tables: see "
            + "'raftctl table copies TABLE'"
    )]
    [InlineData(
        2,
        true,
        "the other nodes can't copy the missing rows to "
            + "this node's replica of 2 of the leaderless tables, because its "
            + "disk is nearly full: give the disk more space"
    )]
    [InlineData(0, true, null)]
    public async Task A_copy_that_waits_for_room_names_the_disk(int incomplete, bool isLow, string? said)
    {
        await using var node = await TestNode.LeaderAsync();
        var health = new Health(node.Consensus, node.Store, () => null, node.Time)
        {
            IncompleteReplicas = () => incomplete,
            IsDiskLow = () => isLow,
        };

        Assert.Equal(said, Assert.Single(health.Checks(), check => check.Name == "copies").Error);
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, ", and its disk has no space for it")]
    public async Task A_node_that_needs_a_snapshot_is_not_ready_until_it_catches_up(bool lacksRoom, string why)
    {
        await using var node = await TestNode.LeaderAsync();
        var snapshot = new SnapshotProgress(node.Store.Applied.Index + 1, 0, 1000) { LacksSpace = lacksRoom };
        node.Consensus.Shown = status => status with { Members = [status.Members[0] with { Snapshot = snapshot }] };

        Assert.Equal(
            (503, $"[-]applied: this node needs a snapshot of the leader's rows{why}\nreadyz failed\n"),
            await TextAsync(node, "/readyz")
        );
        Assert.Equal((200, "ok\n"), await TextAsync(node, "/readyz?leaderless=true"));
        var shown = (await node.GetAsync("/v1/cluster")).Json.GetProperty("members")[0].GetProperty("snapshot");
        Assert.Equal(lacksRoom, shown.GetProperty("lacksRoom").GetBoolean());

        await node.PutAsync("a", "v");
        Assert.Equal((200, "ok\n"), await TextAsync(node, "/readyz"));
    }

    private static async Task<(int, string)> TextAsync(TestNode node, string target)
    {
        var answer = await node.GetAsync(target);
        return (answer.Status, answer.Text);
    }
}
