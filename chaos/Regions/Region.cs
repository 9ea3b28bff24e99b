using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>One site of a <see cref="World"/>: a production cluster on hosts of its own.</summary>
internal sealed class Region(Drill drill, string name, int number)
{
    public const string TokensFile = "/etc/raftcluster/site-tokens";

    public string Name => name;

    /// <summary>The last byte of its load balancer's address. Its nodes have the following ones.</summary>
    public int Number => number;

    public IReadOnlyList<Host> Hosts { get; } =
    [
        .. Enumerable
            .Range(1, drill.SiteNodes)
            .Select(at => new Host(drill, number + at, $"{name}{at}", HostRole.Voter, $"{name}{at}")
            {
                Release = drill.Current,
                Settings =
                {
                    ["site"] = name,
                    ["site-tokens"] = TokensFile,
                    ["site-ca"] = "/etc/raftcluster/ca.crt",
                    ["election-timeout"] = "1500ms",
                    ["heartbeat-interval"] = "200ms",
                },
            }),
    ];

    public string Url => Hosts[0].Url;

    /// <summary>Starts a new, empty cluster.</summary>
    public Task FoundAsync()
    {
        var members = string.Join(',', Hosts.Select(host => $"{host.Id}={host.Url}/{host.Peer}"));
        foreach (var host in Hosts)
        {
            host.Unit = new(
                $"raftcluster-node --node {host.Id} --data /var/lib/raft --http {host.Url} --peer {host.Peer} "
                    + $"--members {members} {host.Protection}"
            );
        }

        return StartAsync();
    }

    /// <summary>Starts the nodes that are down, and waits until all are ready.</summary>
    public Task StartAsync()
    {
        foreach (var host in Hosts.Where(host => !host.IsUp))
        {
            host.Start();
        }

        return drill.ReadyAsync(Hosts);
    }

    public Task KillAsync() => Task.WhenAll(Hosts.Select(host => host.KillAsync()));

    public Task DestroyAsync() => Task.WhenAll(Hosts.Select(host => host.LoseDiskAsync()));

    /// <summary>Runs a command whose <c>raftctl</c> asks this site, unless it names another.</summary>
    public Task<ShellOutput> RunAsync(ShellCommand command) =>
        drill.Operator.RunAsync(command with { Text = $"export RAFT_ENDPOINTS={Url}; {command}" });

    /// <summary>Repeats <c>site list</c> until it exits with that code, and prints those words.</summary>
    public Task AwaitLinksAsync(int exitCode, string words = "")
    {
        var list = drill.Page("../replicate/site-recovery.md#watching-the-links")["raftctl site list"] with
        {
            ExitCode = null,
        };
        return drill.UntilAsync(
            $"'{list}' exits with {exitCode} at {name}, and prints '{words}'",
            async () =>
            {
                var output = await RunAsync(list);
                var isShown = output.ExitCode == exitCode && output.All.Contains(words, StringComparison.Ordinal);
                await Task.Delay(TimeSpan.FromMilliseconds(isShown ? 0 : 400));
                return isShown ? null : output.All;
            }
        );
    }

    /// <summary>Sends an administrator's request once.</summary>
    public Task<Reply> SendAsync(string method, string path, string? json = null) =>
        drill.Api.SendAsync(Hosts[0], method, path, json);

    /// <summary>Repeats a request until it succeeds.</summary>
    public async Task<Reply> RequireAsync(string method, string path, string? json = null)
    {
        Reply? reply = null;
        await drill.UntilAsync(
            $"{method} {path} succeeds at {name}",
            async () => (reply = await SendAsync(method, path, json)).Problem
        );
        return reply!;
    }

    /// <summary>Returns why a load balancer would avoid one of its nodes; null if it would not.</summary>
    public async Task<string?> WhyUnfitAsync() =>
        (await Task.WhenAll(Hosts.Select(host => drill.Api.GetAsync(host, "/readyz?sites=true"))))
            .Select(reply => reply.Problem)
            .FirstOrDefault(problem => problem is not null);

    /// <summary>The values of a table's rows, by key.</summary>
    public async Task<Dictionary<string, JsonElement>> RowsAsync(string table) =>
        (await RequireAsync("GET", $"/v1/tables/{table}/rows"))
            .Json.GetProperty("items")
            .EnumerateArray()
            .ToDictionary(row => $"{row.GetProperty("key")}", row => row.GetProperty("value"));

    /// <summary>Drops its history, as if the outage had lasted longer than <c>--site-backlog</c>.</summary>
    public async Task CompactAsync()
    {
        var revision = (await RequireAsync("PUT", "/v1/kv/compacted", "1")).Json.GetProperty("revision").GetInt64();
        _ = await RequireAsync(
            "POST",
            "/v1/compact",
            string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}}}""")
        );
    }

    public override string ToString() => name;
}
