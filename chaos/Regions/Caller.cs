using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Regions;

/// <summary>A client that knows only its region's load balancer. It sends one request at a time.</summary>
internal sealed class Caller(Balancer balancer, string token) : IDisposable
{
    /// <summary>A new connection goes to the region that the balancer prefers by then.</summary>
    private const int RequestsOfConnection = 16;

    private readonly HttpConnection _connection = new(balancer.Url, TimeSpan.FromSeconds(8));
    private int _requests;

    /// <summary>The region whose node has given a response.</summary>
    public static string RegionOf(HttpAnswer answer) =>
        string.Concat(answer.Headers.GetValueOrDefault("Raft-Node", "").TakeWhile(char.IsLetter));

    /// <returns>The response, if one came; and whether a node may have got the request.</returns>
    public async Task<(HttpAnswer? Answer, bool WasSent)> SendAsync(
        string method,
        string target,
        string? json = null,
        params (string, string)[] headers
    )
    {
        if (++_requests % RequestsOfConnection == 0)
        {
            _connection.Dispose();
        }

        (string, string)[] own = [("Authorization", $"Bearer {token}"), ("Content-Type", "application/json")];
        try
        {
            return (await _connection.SendAsync(method, target, json, [.. own, .. headers]), true);
        }
        catch (Exception failed) when (failed is IOException or TimeoutException or NotSentException)
        {
            return (null, failed is not NotSentException);
        }
    }

    public void Dispose() => _connection.Dispose();
}
