using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Etcd;

/// <summary>Patroni keeps a PostgreSQL available by way of a cluster.</summary>
[Long]
public sealed class PatroniTests : ClusterTests
{
    [Fact]
    public async Task Killed_primary_causes_one_promotion_and_a_killed_leader_none()
    {
        Tool.Require(PatroniNode.Program, "Debian's packages patroni and postgresql");
        await using var one = await PatroniNode.StartAsync("p1", Cluster.Authorities);
        await using var other = await PatroniNode.StartAsync("p2", Cluster.Authorities);
        PatroniNode[] both = [one, other];
        var primary = await PrimaryAsync(both);
        var replica = primary == one ? other : one;
        await Eventually.HoldsAsync(
            "the replica follows",
            async () => await replica.StateAsync() is ("replica", "running", 1),
            replica.Tail
        );
        await primary.QueryAsync("CREATE TABLE written (what text); INSERT INTO written VALUES ('before')");

        var leader = await Cluster.LeaderAsync();
        await leader.KillAsync();
        await Cluster.LeaderAsync();
        await primary.QueryAsync("INSERT INTO written VALUES ('without our leader')");
        await Eventually.HoldsAsync(
            "the replica has the table",
            async () => await replica.QueryAsync("SELECT to_regclass('written')") == "written",
            replica.Tail
        );
        await Eventually.HoldsAsync(
            "the replica has both rows",
            async () => await replica.QueryAsync("SELECT count(*) FROM written") == "2"
        );

        await primary.KillAsync();
        // A promotion begins a new timeline: there was none before, when our leader was killed.
        await Eventually.HoldsAsync(
            "the replica is promoted",
            async () => await replica.StateAsync() is ("master" or "primary", "running", 2),
            replica.Tail
        );
        await replica.QueryAsync("INSERT INTO written VALUES ('after')");
        Assert.Equal(
            "before,without our leader,after",
            await replica.QueryAsync("SELECT string_agg(what, ',') FROM written")
        );
    }

    private static Task<PatroniNode> PrimaryAsync(PatroniNode[] nodes) =>
        Eventually.HasAsync(
            "PostgreSQL has a primary",
            async () =>
            {
                foreach (var node in nodes)
                {
                    if (await node.StateAsync() is ("master" or "primary", "running", _))
                    {
                        return node;
                    }
                }

                return null;
            },
            () => string.Join("\n\n", nodes.Select(static node => node.Tail()))
        );
}

/// <summary>A PostgreSQL, and the Patroni that looks after it.</summary>
internal sealed class PatroniNode : IAsyncDisposable
{
    public const string Program = "/usr/bin/patroni";

    private readonly DirectoryInfo _folder;
    private readonly int _port;
    private readonly HttpClient _http;
    private readonly Process _process;
    private readonly NodeLog _log = new();

    private PatroniNode(DirectoryInfo folder, int port, int api, string[] start)
    {
        (_folder, _port, _http) = (folder, port, new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{api}") });
        _process = Tool.Start(start[0], start[1..]);
        _process.OutputDataReceived += (_, line) => _log.Add(line.Data);
        _process.ErrorDataReceived += (_, line) => _log.Add(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    private string Data => Path.Combine(_folder.FullName, "own", "data");

    /// <summary>Starts one.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="etcd">The cluster's nodes: host and port.</param>
    public static async Task<PatroniNode> StartAsync(string name, IReadOnlyList<string> etcd)
    {
        var ports = FreePorts.Find(2);
        var folder = Directory.CreateTempSubdirectory("raft-patroni-");
        var own = folder.CreateSubdirectory("own").FullName;
        var settings = Path.Combine(folder.FullName, "patroni.yml");
        await File.WriteAllTextAsync(
            settings,
            $$"""
            scope: test
            name: {{name}}
            restapi: {listen: "127.0.0.1:{{ports[1]}}", connect_address: "127.0.0.1:{{ports[1]}}"}
            etcd3: {hosts: "{{string.Join(',', etcd)}}"}
            bootstrap:
              dcs: {ttl: 20, loop_wait: 1, retry_timeout: 9, postgresql: {parameters: {shared_buffers: 16MB, max_connections: 20} } }
              initdb: [encoding: UTF8, auth: trust, no-sync]
              pg_hba: [local all all trust, host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
            postgresql:
              listen: 127.0.0.1:{{ports[0]}}
              connect_address: 127.0.0.1:{{ports[0]}}
              data_dir: {{own}}/data
              pgpass: {{own}}/pgpass
              bin_dir: {{Path.GetDirectoryName(
                Directory.GetFiles("/usr/lib/postgresql", "postgres", SearchOption.AllDirectories)[0]
            )}}
              authentication: {superuser: {username: postgres}, replication: {username: postgres} }
              parameters: {unix_socket_directories: {{own}}, fsync: "off"}
            """
        );
        if (Environment.IsPrivilegedProcess)
        {
            // PostgreSQL does not run as root.
            await Tool.RunAsync("chmod", ["755", folder.FullName]);
            await Tool.RunAsync("chown", ["postgres", own]);
        }

        return new PatroniNode(
            folder,
            ports[0],
            ports[1],
            Environment.IsPrivilegedProcess
                ? ["runuser", "-u", "postgres", "--", Program, settings]
                : [Program, settings]
        );
    }

    /// <summary>What it is, how it is, and how often there was a promotion; null while it does not answer.</summary>
    public async Task<(string Role, string State, int Timeline)?> StateAsync()
    {
        try
        {
            using var answer = await _http.GetAsync("/patroni", TestContext.Current.CancellationToken);
            var state = JsonElement.Parse(
                await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken)
            );
            return (
                state.TryGetProperty("role", out var role) ? $"{role}" : "",
                state.GetProperty("state").GetString()!,
                state.TryGetProperty("timeline", out var timeline) && timeline.ValueKind == JsonValueKind.Number
                    ? timeline.GetInt32()
                    : 1
            );
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    /// <summary>Asks PostgreSQL.</summary>
    public async Task<string> QueryAsync(string command) =>
        (await Tool.RunAsync("psql", ["-h", "127.0.0.1", "-p", $"{_port}", "-U", "postgres", "-qtAc", command])).Trim();

    /// <summary>Sends SIGKILL to PostgreSQL and to its Patroni, which would start it again.</summary>
    public async Task KillAsync()
    {
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
        }

        // PostgreSQL runs on by itself, and has the outputs that Patroni had.
        var file = Path.Combine(Data, "postmaster.pid");
        var command = File.Exists(file) ? $"/proc/{(await File.ReadAllLinesAsync(file))[0]}/cmdline" : "";
        if (File.Exists(command) && (await File.ReadAllTextAsync(command)).Contains(Data, StringComparison.Ordinal))
        {
            using var postgres = Process.GetProcessById(int.Parse(command.Split('/')[2], CultureInfo.InvariantCulture));
            postgres.Kill();
            await postgres.WaitForExitAsync();
        }

        await _process.WaitForExitAsync();
    }

    /// <summary>What it said last.</summary>
    public string Tail() => _log.Tail(40);

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
        _http.Dispose();
        await Eventually.HoldsAsync(
            "its folder is gone",
            () =>
            {
                try
                {
                    _folder.Delete(recursive: true);
                    return Task.FromResult(true);
                }
                catch (IOException)
                {
                    // PostgreSQL's other processes end a little later.
                    return Task.FromResult(false);
                }
            }
        );
    }
}
