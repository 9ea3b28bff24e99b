using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Queries where placed rows are, and makes them move. These requests are not recorded in the history.
/// </summary>
internal static class PlacementCalls
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(10);

    /// <summary>Reads something below a table's path.</summary>
    /// <returns>Null unless the node responds to with 200.</returns>
    public static async Task<JsonElement?> GetAsync(NodeProcess node, string table, string path)
    {
        if (await SendAsync(node, "GET", $"/v1/tables/{table}/{path}") is not { Status: 200 } answer)
        {
            return null;
        }

        using var json = JsonDocument.Parse(answer.Body);
        return json.RootElement.Clone();
    }

    /// <summary>The owners of a row, as a node knows them; none when it does not respond.</summary>
    public static async Task<string[]> HoldersAsync(NodeProcess node, string table, string row) =>
        await GetAsync(node, table, $"holders/{row}") is { } found ? Names(found, "holders") : [];

    /// <summary>Gives a member a weight.</summary>
    /// <returns>Whether that was acknowledged.</returns>
    public static async Task<bool> SetWeightAsync(NodeProcess asked, string member, int weight) =>
        await SendAsync(
            asked,
            "PATCH",
            $"/v1/members/{member}",
            FormattableString.Invariant($"{{\"weight\":{weight}}}")
        )
            is { Status: 200 };

    /// <summary>The names in an array of a response.</summary>
    public static string[] Names(JsonElement answer, string member) =>
        [.. answer.GetProperty(member).EnumerateArray().Select(name => name.GetString()!)];

    /// <summary>Sends one request.</summary>
    /// <returns>Null when no response came.</returns>
    public static async Task<HttpAnswer?> SendAsync(NodeProcess node, string method, string target, string? body = null)
    {
        try
        {
            using var connection = new HttpConnection(node.Http, _timeLimit);
            return body is null
                ? await connection.SendAsync(method, target, body)
                : await connection.SendAsync(method, target, body, ("Content-Type", "application/json"));
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            return null;
        }
    }
}
