using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>Sends one request at a time, each to any node.</summary>
internal sealed class AnyNode(ClientWorld world, Random chance) : IDisposable
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan _afterFailure = TimeSpan.FromMilliseconds(100);

    private readonly HttpConnection[] _connections =
    [
        .. world.Nodes.Select(node => new HttpConnection(node.Http, _timeLimit)),
    ];

    /// <summary>The response to the last failed request.</summary>
    public string LastFailure { get; private set; } = "";

    /// <summary>Sends a request to a path below <c>/v1/subscriptions/</c>.</summary>
    /// <returns>The response; null when there was none, or the node could not serve.</returns>
    public async Task<HttpAnswer?> SendAsync(string method, string path, string? body = null)
    {
        try
        {
            var answer = await _connections[chance.Next(_connections.Length)]
                .SendAsync(method, $"/v1/subscriptions/{path}", body, ("Content-Type", "application/json"));
            if (answer.Status < 300)
            {
                return answer;
            }

            LastFailure = $"{answer.Status} {answer.Text}";
            await Task.Delay(_afterFailure);
            return answer.Status < 500 ? answer : null;
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            LastFailure = silent.Message;
            await Task.Delay(_afterFailure);
            return null;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Array.ForEach(_connections, connection => connection.Dispose());
}
