using System.Globalization;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>The acknowledged rows of a cluster, in <c>kv</c> and in a leaderless table.</summary>
internal sealed class KnownRows(KnownRows? earlier = null)
{
    public const string Table = "/v1/tables/carts";

    /// <summary>A whole sweep would otherwise take hours if many cases stall.</summary>
    public static readonly TimeSpan? Limit = new Search().Time is null ? null : TimeSpan.FromSeconds(40);

    // It can't be compressed, so the rows that are read fill most of the largest table file.
    private static readonly string _padding = new Random(1).GetHexString(20_000);

    // A node that can't serve says so only after this time. Reads that must succeed are repeated.
    private static readonly (string, string) _shortWait = ("Raft-Wait", "500ms");

    private readonly HashSet<string> _paths = [.. earlier?._paths ?? []];
    private Answer? _last;

    public int LeaderlessRows => _paths.Count(path => path.StartsWith(Table, StringComparison.Ordinal));

    /// <summary>The revision of the last acknowledged write in <c>kv</c>.</summary>
    public long Revision { get; private set; } = earlier?.Revision ?? 0;

    public static async Task CreateTableAsync(NodeProcess node) =>
        Assert.Equal(201, (await node.Client.SendAsync(HttpMethod.Put, Table, """{"leaderless":{}}""")).Status);

    /// <summary>A node's response; null if it has exited.</summary>
    public static async Task<Answer?> TrySendAsync(NodeProcess node, string path, string? put = null)
    {
        try
        {
            return await node.Client.SendAsync(put is null ? HttpMethod.Get : HttpMethod.Put, path, put, _shortWait);
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    /// <summary>A node's metrics by name; all are 0 if it has exited.</summary>
    public static async Task<Func<string, double>> MetricsAsync(NodeProcess node)
    {
        var lines = ((await TrySendAsync(node, "/metrics"))?.Text ?? "").Split('\n');
        return name =>
            lines
                .Where(line => line.StartsWith($"raftcluster_{name} ", StringComparison.Ordinal))
                .Sum(line => double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture));
    }

    public Task WriteAsync(NodeProcess node, string key) =>
        Eventually.HoldsAsync($"{node.Id} stores {key}", () => TryWriteAsync(node, key), ToString, Limit);

    public async Task<bool> TryWriteAsync(NodeProcess node, string key)
    {
        foreach (var path in (string[])[NodeClient.Row(key), $"{Table}/rows/{key}"])
        {
            if ((_last = await TrySendAsync(node, path, ValueOf(path))) is not { Status: 200 or 201 } response)
            {
                return false;
            }

            _paths.Add(path);
            Revision = path == NodeClient.Row(key) ? response.Number("Raft-Revision") : Revision;
        }

        return true;
    }

    /// <summary>Whether a node serves all rows now. A wrong response fails the test, but an error does not.</summary>
    public async Task<bool> AreServedAsync(NodeProcess node)
    {
        foreach (var path in _paths)
        {
            if ((_last = await TrySendAsync(node, path)) is not { Status: < 500 } response)
            {
                return false;
            }

            Assert.True(response.Text.Trim() == ValueOf(path), $"wrong read of {path} at {node.Id}: {response}");
        }

        return true;
    }

    public Task RequireAsync(NodeProcess node) =>
        Eventually.HoldsAsync(
            $"{node.Id} serves all rows",
            () =>
            {
                Assert.True(node.IsUp, $"{node.Id} has exited");
                return AreServedAsync(node);
            },
            ToString,
            Limit
        );

    public override string ToString() => $"the last response was {_last}";

    private static string ValueOf(string path) => $$"""{"path":"{{path}}{{_padding}}"}""";
}
