using System.Diagnostics;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.EndToEnd;

/// <summary><c>raftctl import --from-etcd</c>: the way in.</summary>
[Long]
public sealed class EtcdImportTests
{
    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(3);

    [Theory]
    [MemberData(nameof(RealEtcd.Versions), MemberType = typeof(RealEtcd))]
    public async Task A_running_etcd_is_copied_and_followed_until_its_clients_switch(string programs)
    {
        await using var etcd = await RealEtcd.StartAsync(programs);
        await using var node = await TestNode.LeaderAsync();
        await SwitchAsync(etcd.Url, new EtcdClient(etcd.Http), UrlOf(node), new EtcdClient(node), compacts: true);
    }

    [Theory]
    [MemberData(nameof(RealEtcd.Versions), MemberType = typeof(RealEtcd))]
    public async Task Users_and_roles_come_along_and_tokens_here_stay_as_they_are(string programs)
    {
        await using var etcd = await RealEtcd.StartAsync(programs);
        await using var node = await TestNode.LeaderAsync();
        var (there, here) = (new EtcdClient(etcd.Http), new EtcdClient(node));
        var keys = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = ByteString.CopyFromUtf8("a"),
            RangeEnd = ByteString.CopyFromUtf8("b"),
        };
        await there.CallAsync<AuthRoleAddResponse>("Auth/RoleAdd", new AuthRoleAddRequest { Name = "admin" });
        await there.CallAsync<AuthRoleGrantPermissionResponse>(
            "Auth/RoleGrantPermission",
            new AuthRoleGrantPermissionRequest { Name = "admin", Perm = keys }
        );
        foreach (
            var (user, role) in ((string, string)[])
                [("ann", "admin"), ("root", "root"), ("web", "root"), ("no/name", "admin")]
        )
        {
            await there.CallAsync<AuthUserAddResponse>(
                "Auth/UserAdd",
                new AuthUserAddRequest
                {
                    Name = user,
                    Options = new() { NoPassword = true },
                }
            );
            await there.CallAsync<AuthUserGrantRoleResponse>(
                "Auth/UserGrantRole",
                new AuthUserGrantRoleRequest { User = user, Role = role }
            );
        }

        await node.SendAsync("PUT", "/v1/tokens/web", """{"role":"read"}""");

        var first = await RunAsync(node, "import", "--from-etcd", etcd.Url, "--until-equal");
        var second = await RunAsync(node, "import", "--from-etcd", etcd.Url, "--until-equal");

        Assert.Equal((0, 0), (first.ExitCode, second.ExitCode));
        Assert.Equal(
            [keys],
            (await here.CallAsync<AuthRoleGetResponse>("Auth/RoleGet", new AuthRoleGetRequest { Role = "admin" })).Perm
        );
        Assert.Equal(
            ["ann monitor admin", "root admin ", "web read "],
            (await node.GetAsync("/v1/tokens"))
                .Json.GetProperty("items")
                .EnumerateArray()
                .Select(token =>
                    $"{token.GetProperty("name")} {token.GetProperty("role")} {(token.TryGetProperty("roles", out var roles) ? roles[0].GetString() : "")}"
                )
        );
        Assert.Contains("'etcdctl user passwd ann'", first.Error, StringComparison.Ordinal);
        Assert.Contains("The user 'no/name' is left out", first.Error, StringComparison.Ordinal);
        Assert.Contains("The user 'web' was not changed", second.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("'root'", second.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Import_from_another_server_of_the_etcd_API_copies_alike()
    {
        await using var source = await TestNode.LeaderAsync(history: new History(TestNode.ClusterId + 1, 1));
        await using var node = await TestNode.LeaderAsync();
        await SwitchAsync(UrlOf(source), new EtcdClient(source), UrlOf(node), new EtcdClient(node), compacts: false);
    }

    [Fact]
    public async Task A_copy_is_whole_though_the_clusters_leader_dies_meanwhile()
    {
        await using var source = await TestNode.LeaderAsync(history: new History(TestNode.ClusterId + 1, 1));
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync();
        using var http = EtcdClient.Connect(cluster.Nodes.First(node => node != leader).Settings.Http);
        await SwitchAsync(
            UrlOf(source),
            new EtcdClient(source),
            cluster.Endpoints,
            new EtcdClient(http),
            compacts: false,
            () => TestCluster.KillAsync([leader])
        );
    }

    [Fact]
    public async Task Rows_missing_from_the_source_end_an_import_unless_an_option_decides()
    {
        await using var source = await TestNode.LeaderAsync(history: new History(TestNode.ClusterId + 1, 1));
        await using var target = await TestNode.LeaderAsync();
        await source.PutAsync("app%2Fa", "1");
        await source.PutAsync("app%2Fb", "2");
        await source.PutAsync("else", "3");
        await target.PutAsync("new%2Fa", "old");
        await target.PutAsync("new%2Fgone", "x");
        await target.PutAsync("other", "stays");
        string[] words =
        [
            "import",
            "--from-etcd",
            source.Http.BaseAddress!.ToString(),
            "--until-equal",
            "--prefix",
            "app/",
            "--to",
            "new/",
        ];

        var refused = await RunAsync(target, words);
        Assert.Equal(6, refused.ExitCode);
        Assert.Contains("'new/gone'", refused.Error, StringComparison.Ordinal);
        Assert.Equal("x", (await target.GetAsync("/v1/kv/new%2Fgone")).Text);

        (await RunAsync(target, [.. words, "--others", "keep"])).Succeeds();
        Assert.Equal("x", (await target.GetAsync("/v1/kv/new%2Fgone")).Text);

        (await RunAsync(target, [.. words, "--others", "delete"])).Succeeds();
        var rows = await RowsAsync(new EtcdClient(target));
        Assert.Equal(
            ["new/a=1", "new/b=2", "other=stays"],
            rows.Kvs.Select(row => $"{row.Key.ToStringUtf8()}={row.Value.ToStringUtf8()}")
        );
    }

    [Fact]
    public async Task A_row_whose_delete_was_compacted_before_the_import_read_it_is_deleted()
    {
        await using var node = await TestNode.LeaderAsync(history: new History(TestNode.ClusterId + 1, 1));
        await using var target = await TestNode.LeaderAsync();
        var source = new EtcdClient(node);
        await PutAsync(source, "gone", "1", 0);
        using var import = Start(UrlOf(target), "import", "--from-etcd", UrlOf(node), "--json");
        var said = import.StandardError.ReadToEndAsync();
        await UntilAsync(import, "equal", said);

        // The long values fill the window of the paused import, so the source can't send the delete.
        Signals.Send(import.Id, Signal.Stop);
        for (var time = 0; time < 8; time++)
        {
            await PutAsync(source, "long", new string('x', 1 << 20), 0);
        }

        await source.CallAsync<DeleteRangeResponse>("KV/DeleteRange", new DeleteRangeRequest { Key = Text("gone") });
        await source.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = await PutAsync(source, "long", "2", 0) }
        );
        Signals.Send(import.Id, Signal.Continue);
        Signals.Send(import.Id, Signal.Terminate);
        await import.WaitForExitAsync().WaitAsync(_bound);

        Assert.True(import.ExitCode == 0, await said);
        Assert.Equal(
            (await RowsAsync(source)).Kvs.Select(Shown),
            (await RowsAsync(new EtcdClient(target))).Kvs.Select(Shown)
        );
    }

    [Fact]
    public async Task A_cluster_is_not_copied_to_itself_and_who_is_not_there_is_named()
    {
        await using var node = await TestNode.LeaderAsync();
        var itself = await RunAsync(node, "import", "--from-etcd", node.Http.BaseAddress!.ToString());
        Assert.Equal(2, itself.ExitCode);
        Assert.Contains("the target cluster itself", itself.Error, StringComparison.Ordinal);

        var nobody = await RunAsync(
            node,
            "import",
            "--from-etcd",
            $"http://127.0.0.1:{TestNode.Members(1)[0].Url.Port}",
            "--timeout",
            "1s"
        );
        Assert.Equal(4, nobody.ExitCode);
        Assert.Contains("etcd does not respond", nobody.Error, StringComparison.Ordinal);
    }

    /// <summary>
    /// Copies a source that is written to all the time, and compares both when its writer has stopped.
    /// </summary>
    private static async Task SwitchAsync(
        string url,
        EtcdClient source,
        string endpoints,
        EtcdClient target,
        bool compacts,
        Func<Task>? trouble = null
    )
    {
        var lease = (
            await source.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 3600 })
        ).ID;
        var ended = (
            await source.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 3600 })
        ).ID;
        for (var many = 0; many < 30; many++)
        {
            var request = new TxnRequest();
            for (var at = 0; at < 100; at++)
            {
                request.Success.Add(
                    new RequestOp
                    {
                        RequestPut = new PutRequest
                        {
                            Key = Text($"many/{many}/{at}"),
                            Value = Text(new string('x', at)),
                        },
                    }
                );
            }

            await source.CallAsync<TxnResponse>("KV/Txn", request);
        }

        await PutAsync(source, "leased", "1", lease);
        await PutAsync(source, "ends", "1", ended);
        await source.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = ByteString.CopyFrom(0, 255), Value = ByteString.CopyFrom(new byte[1_500_000]) }
        );
        var seen = (await RowsAsync(source)).Header.Revision;

        using var import = Start(endpoints, "import", "--from-etcd", url, "--json");
        var said = import.StandardError.ReadToEndAsync();
        using var stop = new CancellationTokenSource();
        var writes = WriteAsync(source, compacts, stop.Token);
        Assert.Equal("equal", await UntilAsync(import, "equal", said));
        if (trouble is not null)
        {
            await trouble();
        }

        await source.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = ended });
        var late = (
            await source.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 1800 })
        ).ID;
        await stop.CancelAsync();
        await writes;
        await PutAsync(source, "late", "1", late);

        Signals.Send(import.Id, Signal.Terminate);
        await import.WaitForExitAsync().WaitAsync(_bound);

        Assert.True(import.ExitCode == 0, await said);
        var (there, here) = (await RowsAsync(source), await RowsAsync(target));
        Assert.Equal(there.Kvs.Select(Shown), here.Kvs.Select(Shown));
        Assert.Equal(Ranks(there), Ranks(here));
        Assert.DoesNotContain(here.Kvs, row => row.Key.ToStringUtf8() == "ends");
        Assert.True(here.Header.Revision > there.Header.Revision);
        Assert.Equal(
            new[] { lease, late }.Order(),
            (await target.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest()))
                .Leases.Select(one => one.ID)
                .Order()
        );
        var left = await target.CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = late, Keys = true }
        );
        Assert.Equal((1800, "late"), (left.GrantedTTL, Assert.Single(left.Keys).ToStringUtf8()));

        // A client that goes on with what it saw there hears that it missed something.
        await using var watch = await target.OpenAsync("Watch/Watch");
        await watch.SendAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Text("a"), StartRevision = seen + 1 },
            }
        );
        var answer = await watch.ReadAsync<WatchResponse>();
        answer = answer.Canceled ? answer : await watch.ReadAsync<WatchResponse>();
        Assert.True(answer.Canceled && answer.CompactRevision > there.Header.Revision);
        Assert.Equal(
            EtcdStatus.Compacted,
            await target.FailAsync("KV/Range", new RangeRequest { Key = Text("a"), Revision = seen })
        );
    }

    private static async Task WriteAsync(EtcdClient source, bool compacts, CancellationToken stop)
    {
        for (var at = 0; !stop.IsCancellationRequested; at++)
        {
            var revision = await PutAsync(source, $"many/{at % 30}/{at % 7}", $"{at}", 0);
            await source.CallAsync<DeleteRangeResponse>(
                "KV/DeleteRange",
                new DeleteRangeRequest { Key = Text($"many/{at % 30}/{50 + (at % 9)}") }
            );
            if (compacts && at % 50 == 0)
            {
                await source.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = revision });
            }

            // The import needs a processor too, or it never gets ahead of the compactions.
            await Task.Delay(2, CancellationToken.None);
        }
    }

    private static async Task<long> PutAsync(EtcdClient client, string key, string value, long lease) => (
            await client.CallAsync<PutResponse>(
                "KV/Put",
                new PutRequest
                {
                    Key = Text(key),
                    Value = Text(value),
                    Lease = lease,
                }
            )
        ).Header.Revision;

    private static async Task<string> UntilAsync(Process import, string state, Task<string> said)
    {
        while (await import.StandardOutput.ReadLineAsync().WaitAsync(_bound) is { } line)
        {
            if (JsonElement.Parse(line).GetProperty("state").GetString() == state)
            {
                return state;
            }
        }

        throw new InvalidOperationException($"the import ended: {await said}");
    }

    private static Task<RangeResponse> RowsAsync(EtcdClient client) =>
        client.CallAsync<RangeResponse>(
            "KV/Range",
            new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }
        );

    private static (ByteString Key, ByteString Value, long Lease, long Version) Shown(KeyValue row) =>
        (row.Key, row.Value, row.Lease, row.Version);

    /// <summary>The places of each row's revisions among all.</summary>
    private static List<(int Created, int Changed)> Ranks(RangeResponse rows)
    {
        var all = rows.Kvs.SelectMany(row => new[] { row.CreateRevision, row.ModRevision }).Distinct().Order().ToList();
        return [.. rows.Kvs.Select(row => (all.BinarySearch(row.CreateRevision), all.BinarySearch(row.ModRevision)))];
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static string UrlOf(TestNode node) => node.Http.BaseAddress!.ToString();

    private static Process Start(string endpoints, params string[] words)
    {
        var start = UpRun.Raftctl(words.Contains("--timeout") ? words : ["--timeout", "2m", .. words]);
        (start.RedirectStandardOutput, start.RedirectStandardError) = (true, true);
        start.Environment["RAFT_ENDPOINTS"] = endpoints;
        return Process.Start(start)!;
    }

    private static async Task<RaftctlRun> RunAsync(TestNode node, params string[] words)
    {
        using var process = Start(UrlOf(node), words);
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync().WaitAsync(_bound);
        return new RaftctlRun(process.ExitCode, await output, await error);
    }
}
