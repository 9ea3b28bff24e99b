using System.Text.Json;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>Checks that each row of a placed table is on exactly its owners. Its requests trigger no repair.</summary>
internal static class PlacedAudit
{
    /// <summary>Queries each owner for its local replica of each row, and each member for its number of rows.</summary>
    /// <param name="nodes">All members.</param>
    /// <param name="table">The table.</param>
    /// <param name="replicas">How many members store each row.</param>
    /// <param name="rows">Every key that a client has used.</param>
    /// <returns>What is wrong; null for nothing.</returns>
    public static async Task<string?> FindFlawAsync(
        IReadOnlyList<NodeProcess> nodes,
        string table,
        int replicas,
        IReadOnlyList<string> rows
    )
    {
        foreach (var node in nodes)
        {
            var placement = await PlacementCalls.GetAsync(node, table, "placement");
            if (placement?.GetProperty("settled").GetBoolean() != true)
            {
                return $"{node.Id} says that it is not settled: {placement}";
            }
        }

        var copies = await PlacementCalls.GetAsync(nodes[0], table, "copies");
        var members = copies?.GetProperty("copies").EnumerateArray().ToList();
        if (members?.TrueForAll(HasNoStrays) != true)
        {
            return $"a member is silent or has strays: {copies}";
        }

        var held = new List<string>();
        foreach (var row in rows)
        {
            var holders = await PlacementCalls.HoldersAsync(nodes[0], table, row);
            var answers = await Task.WhenAll(
                nodes
                    .Where(node => holders.Contains(node.Id))
                    .Select(node => PlacementCalls.SendAsync(node, "GET", $"/v1/tables/{table}/rows/{row}?r=1"))
            );
            var shown = Array.ConvertAll(answers, answer => (answer?.Status, answer?.Status == 200 ? answer.Text : ""));
            if (shown.Length != replicas || shown.Distinct().Count() > 1 || shown[0].Status is not (200 or 404))
            {
                return $"{row} is held by {string.Join(' ', holders)}, which show {string.Join(' ', shown)}";
            }

            held.AddRange(shown[0].Status == 200 ? holders : []);
        }

        return (
            from member in members
            let node = member.GetProperty("node").GetString()
            let has = member.GetProperty("rows").GetInt64()
            let holds = held.Count(holder => holder == node)
            where has != holds
            select $"{node} has {has} rows, and is a holder of {holds}"
        ).FirstOrDefault();
    }

    private static bool HasNoStrays(JsonElement member) =>
        member.TryGetProperty("strays", out var strays) && strays.GetInt64() == 0;
}
