using System.Text.Json;

namespace RaftCluster.Client;

/// <summary><c>GET /v1/cluster</c>.</summary>
internal static class ClusterCall
{
    internal static Call View { get; } = new(HttpMethod.Get, "/v1/cluster") { PrefersLeader = true };

    /// <summary>Parses the response; null if it did not come from a node.</summary>
    internal static ClusterStatus? Read(Attempt.Responded response)
    {
        try
        {
            return JsonSerializer.Deserialize(response.Body, ClientJson.Default.ClusterStatus);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
