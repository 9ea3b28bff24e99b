using System.Diagnostics;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Flood;

/// <summary>
/// A well-behaved client with its own token, which shows whether a flood harms others. It writes to each node in turn
/// and never retries.
/// </summary>
internal sealed class Bystander(IReadOnlyList<NodeProcess> nodes, string token)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private int _writes;
    private TimeSpan _slowest;

    /// <summary>Why writes failed.</summary>
    public List<string> Failures { get; } = [];

    /// <summary>Writes until it is stopped.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        for (; !stop.IsCancellationRequested; _writes++)
        {
            var node = nodes[_writes % nodes.Count];
            using var request = new HttpRequestMessage(HttpMethod.Put, new Uri(node.Http, "/v1/kv/bystander"))
            {
                // Some need a new connection, and some memory for their body.
                Headers = { Authorization = new("Bearer", token), ConnectionClose = _writes % 4 == 0 },
                Content = new ByteArrayContent(new byte[_writes % 5 == 0 ? 20_000 : 100]),
            };
            var begun = Stopwatch.GetTimestamp();
            try
            {
                using var response = await http.SendAsync(request, CancellationToken.None);
                if (!response.IsSuccessStatusCode)
                {
                    var problem = await response.Content.ReadAsStringAsync(CancellationToken.None);
                    Failures.Add($"{node.Id}: {FloodClient.FieldOf(problem, "detail")}");
                }
            }
            catch (Exception failed) when (failed is HttpRequestException or OperationCanceledException)
            {
                Failures.Add($"{node.Id}: {failed.GetBaseException().Message}");
            }

            var took = Stopwatch.GetElapsedTime(begun);
            _slowest = took > _slowest ? took : _slowest;
            await Until.PassedAsync(_pause, stop);
        }
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Failures.Count} of a bystander's {_writes} writes failed, the slowest took {_slowest.TotalSeconds:F1} s";
}
