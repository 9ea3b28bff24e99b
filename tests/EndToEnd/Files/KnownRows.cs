using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>The acknowledged rows of a cluster, in <c>kv</c> and in a leaderless table.</summary>
internal sealed class KnownRows(KnownRows? earlier = null)
{
    private const string Table = "/v1/tables/carts";

    // A node that can't serve says so only after this time. Reads that must succeed are repeated.
    private static readonly (string, string) _shortWait = ("Raft-Wait", "1s");

    private readonly List<string> _paths = [.. earlier?._paths ?? []];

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

    public Task WriteAsync(NodeProcess node, string key) =>
        Eventually.HoldsAsync($"{node.Id} stores {key}", () => TryWriteAsync(node, key));

    public async Task<bool> TryWriteAsync(NodeProcess node, string key)
    {
        foreach (var path in (string[])[NodeClient.Row(key), $"{Table}/rows/{key}"])
        {
            if (await TrySendAsync(node, path, ValueOf(path)) is not { Status: 200 or 201 } response)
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
            if (await TrySendAsync(node, path) is not { Status: < 500 } response)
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
            }
        );

    private static string ValueOf(string path) => $$"""{"path":"{{path}}"}""";
}
