using RaftCluster.Cli;
using RaftCluster.Replica;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.EndToEnd.Etcd;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.Replica;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>The .NET client, a replica, raftctl and etcdctl with tokens that have limits.</summary>
public sealed class LimitedClientTests : LimitedPair
{
    [Fact]
    public async Task Client_without_monitor_asks_for_the_members_once_and_waits()
    {
        var token = await Leader.MakeTokenAsync(
            "web",
            "{'role':'write','limits':{'requests':5},'without':['monitor']}"
        );

        // On the machine's clock, the client gives the request for the members one second, and then repeats it.
        using var client = ClientOf(Follower, token, new VirtualTime());

        for (var put = 0; put < 20; put++)
        {
            await client.PutAsync($"k{put}", "v"u8.ToArray(), cancellation: Cancellation);
        }

        Assert.Equal(21, await UsageAsync(Follower, "requests"));
        Assert.NotEqual(0, await UsageAsync(Follower, "refused"));
        Assert.Equal(0, await UsageAsync(Leader, "requests"));
    }

    [Fact, Long]
    public async Task Device_uploads_ten_thousand_writes_under_the_defaults_each_once()
    {
        await Leader.DoAsync($"PUT /v1/tables/tasks {Device.Definition()}");
        var token = await TokenAsync("'requests':200,'writeBytes':1048576,'readBytes':16777216,'open':64");
        using var folder = new TemporaryFolder();
        using var client = ClientOf(Leader, token);
        var options = new ReplicaOptions { Scopes = ["tasks"], AutoSync = false };
        await using var replica = await LocalReplica.OpenAsync(
            Path.Combine(folder.Path, "device.db"),
            client,
            options,
            Cancellation
        );
        var tasks = replica.Table("tasks", DeviceJson.Default.Job);
        await replica.SyncAsync(Cancellation);
        for (var write = 0; write < 10_000; write++)
        {
            await tasks.InsertAsync($"{write}", new Job("Tea", 1), Cancellation);
        }

        await replica.SyncAsync(Cancellation);

        var rows = await Leader.DoAsync("GET /v1/tables/tasks/rows?where=hours:eq:1&count=true");
        Assert.Equal(10_000, rows.Json.GetProperty("count").GetInt32());
        Assert.Empty(await replica.RefusedAsync(Cancellation));
        Assert.Equal(0, replica.Status.PendingWrites);
        Assert.NotEqual(0, await UsageAsync(Leader, "refused"));
    }

    [Fact]
    public async Task Raftctl_makes_changes_and_shows_limits_and_usage()
    {
        var token = await RaftctlAsync(
            "token create web --role write --limit requests=9 --limit readBytes=1KiB --without leases"
        );

        Assert.Equal(
            "limits: requests=1 open=3; without: leases",
            await RaftctlAsync("token set web --limit requests=1,open=3 --limit readBytes=none")
        );
        Assert.Equal("limits: requests=1 open=3", await RaftctlAsync("token set web --without none"));
        Assert.Equal("web\twrite\tall rows\tlimits: requests=1 open=3", await RaftctlAsync("token list"));
        await Follower.DoAsync("PUT /v1/kv/a xyz", token);
        await Follower.SendAsync("PUT /v1/kv/a xyz", token);
        Assert.Contains("web\tn2\t1\t3\t0\t0\t1", await RaftctlAsync("token usage"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("token set web", ExitCodes.Usage)]
    [InlineData("token set web --limit request=1", ExitCodes.Usage)]
    [InlineData("token set web --limit requests=0", ExitCodes.Usage)]
    [InlineData("token set web --without locks", ExitCodes.Usage)]
    [InlineData("token set web --limit open=1", ExitCodes.NotFound)]
    public async Task Raftctl_rejects_a_wrong_change(string line, int exitCode) => await RaftctlAsync(line, exitCode);

    [Fact, Long]
    public async Task Etcdctl_at_its_limit_is_told_of_too_many_requests()
    {
        const string etcdctl = "/usr/bin/etcdctl";
        Tool.Require(etcdctl, "etcd's client of Debian's package etcd-client");
        var user = (await TokenAsync("'requests':1")).Replace("web.", "web:", StringComparison.Ordinal);
        string[] put =
        [
            "--endpoints",
            Follower.Node.Self.Url.Authority,
            "--command-timeout=2m",
            "--dial-timeout=2m",
            "--user",
            user,
            "put",
            "a",
            "x",
        ];
        await Tool.RunAsync(etcdctl, put);

        using var refused = Tool.Start(etcdctl, put);

        var error = await refused.StandardError.ReadToEndAsync(Cancellation);
        Assert.Contains("etcdserver: too many requests", error, StringComparison.Ordinal);
    }

    private async Task<string> RaftctlAsync(string line, int exitCode = ExitCodes.Ok)
    {
        var prompt = new Prompt
        {
            Endpoints = Leader.Node.Self.Url.ToString(),
            Token = GuardedNode.Admin,
            Clock = TimeProvider.System,
        };
        var code = await prompt.RunAsync([.. line.Split(' '), "--timeout", "2m"]);
        Assert.True(code == exitCode, $"{code}: {prompt.Error}");
        return prompt.Out.Trim();
    }
}
