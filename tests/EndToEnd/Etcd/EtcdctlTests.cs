using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Etcd;

/// <summary>
/// etcd's own command line works on a cluster: those of etcd 3.4 and 3.5 speak to different kinds of servers.
/// </summary>
[Long]
public sealed class EtcdctlTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private string _program = "";

    [Theory]
    [InlineData("/usr/bin/etcdctl", "etcd's client of Debian's package etcd-client")]
    [InlineData($"{Tool.Etcd35}/etcdctl", "etcd 3.5 where .ci/etcd unpacks it")]
    public async Task Etcdctl_commands_do_what_they_do_with_etcd(string program, string what)
    {
        Tool.Require(program, what);
        _program = program;

        var put = Json(await RunAsync("put greeting hello -w json"))
            .GetProperty("header")
            .GetProperty("revision")
            .GetInt64();
        Assert.Equal("hello", (await Cluster.Nodes[1].Client.GetAsync("greeting")).Text);
        Assert.Equal("greeting\nhello\n", await RunAsync("get --prefix gree"));
        Assert.Equal(
            ["PUT", "greeting", "hello"],
            await Tool.HearAsync(_program, Arguments($"watch greeting --rev={put}"), 3)
        );
        Assert.Equal(
            "SUCCESS\n\nOK\n\ngreeting\nhello\n",
            await RunAsync(
                "txn",
                "value(\"greeting\") = \"hello\"\nversion(\"none\") = \"0\"\n\nput x 1\nget greeting\n\nput y 2\n\n"
            )
        );
        Assert.Equal("1\n", await RunAsync("del x"));

        await UseLeasesAsync();
        await LookAfterAsync();
    }

    private async Task UseLeasesAsync()
    {
        var lease = (await RunAsync("lease grant 100")).Split(' ')[1];
        Assert.Contains(lease, await RunAsync("lease list"), StringComparison.Ordinal);
        Assert.Equal("OK\n", await RunAsync($"put leased 1 --lease={lease}"));
        Assert.Contains(
            "attached keys([leased])",
            await RunAsync($"lease timetolive {lease} --keys"),
            StringComparison.Ordinal
        );
        Assert.Contains("TTL(100)", await RunAsync($"lease keep-alive --once {lease}"), StringComparison.Ordinal);
        Assert.Contains("revoked", await RunAsync($"lease revoke {lease}"), StringComparison.Ordinal);
        Assert.Equal("", await RunAsync("get leased"));
        Assert.Equal("held\n", await RunAsync("lock jobs echo held"));
        // The killed candidate stays elected for a minute, so each run has an election of its own.
        Assert.Equal("me", (await Tool.HearAsync(_program, Arguments($"elect leader-{lease} me"), 2))[1]);
    }

    private async Task LookAfterAsync()
    {
        Assert.Equal(3, Json(await RunAsync("member list -w json")).GetProperty("members").GetArrayLength());
        Assert.Equal(3, (await RunAsync("endpoint status")).Count(static letter => letter == '\n'));
        var common = await Cluster.SameStateAsync(1);
        var hashes = (await RunAsync($"endpoint hashkv --rev={common}"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => line.Split(", ")[1]);
        Assert.Single(hashes.Distinct());
        await RunAsync("endpoint health");
        Assert.Equal("", await RunAsync("alarm list"));
        await RunAsync("defrag");

        var revision = Json(await RunAsync("get greeting -w json"))
            .GetProperty("header")
            .GetProperty("revision")
            .GetInt64();
        Assert.Equal($"compacted revision {revision}\n", await RunAsync($"compact {revision}"));

        var leader = await Cluster.LeaderAsync();
        var heir = Json(await RunAsync("member list -w json"))
            .GetProperty("members")
            .EnumerateArray()
            .First(member => member.GetProperty("name").GetString() != leader.Id);
        await RunAsync($"move-leader {heir.GetProperty("ID").GetUInt64():x}");
        Assert.Equal(heir.GetProperty("name").GetString(), (await Cluster.LeaderAsync()).Id);
    }

    private static JsonElement Json(string text) => JsonElement.Parse(text);

    private Task<string> RunAsync(string command, string? input = null) =>
        Tool.RunAsync(_program, Arguments(command), input);

    private string[] Arguments(string command) =>
        ["--endpoints", Cluster.Endpoints, "--dial-timeout=1m", "--command-timeout=1m", .. command.Split(' ')];
}
