using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Checks a table without a leader in a restored cluster. Each of its rows was written once, and perhaps deleted.
/// </summary>
internal static class RestoredRows
{
    /// <summary>
    /// A row that was deleted before the backup began is gone, and one that no client deleted is there.
    /// </summary>
    /// <param name="context">The run.</param>
    /// <param name="save">When the backups were taken.</param>
    /// <param name="get">Gets a target from the restored cluster.</param>
    public static async Task CheckAsync(FaultContext context, Operation save, Func<string, Task<HttpAnswer>> get)
    {
        var writes = context
            .Journal.Records.OfType<Operation>()
            .Where(write => write is { Workload: Workload.Deleted, Kind: OperationKind.Write })
            .ToLookup(write => write.Key);
        if (writes.Count == 0)
        {
            return;
        }

        var restored = await KeysAsync(get);
        foreach (var row in writes)
        {
            var puts = row.Where(write => write.Value is not null).ToList();
            if (puts is not [{ Outcome: Outcome.Ok } put] || put.End >= save.Begin)
            {
                continue;
            }

            var deletes = row.Where(write => write.Value is null).ToList();
            if (
                restored.Contains(row.Key)
                && deletes.Exists(delete => delete.Outcome == Outcome.Ok && delete.End < save.Begin)
            )
            {
                context.Violate(new Violation(Promise.NothingComesBack, row.Key, $"no row in {save.Key}", "a row"));
            }

            if (!restored.Contains(row.Key) && !deletes.Exists(delete => delete.Begin <= save.End))
            {
                context.Violate(
                    new Violation(Promise.NothingAcknowledgedIsLost, row.Key, $"a row in {save.Key}", "no row")
                );
            }
        }
    }

    private static async Task<HashSet<string>> KeysAsync(Func<string, Task<HttpAnswer>> get)
    {
        var keys = new HashSet<string>(StringComparer.Ordinal);
        for (string? next = ""; next is not null; )
        {
            var after = next.Length == 0 ? "" : $"&after={Uri.EscapeDataString(next)}";
            var answer = await get($"/v1/tables/{Workload.Deleted}/rows?limit=1000{after}");
            using var json = JsonDocument.Parse(answer.Body);
            var items = json.RootElement.GetProperty("items").EnumerateArray();
            keys.UnionWith(items.Select(row => row.GetProperty("key").GetString()!));
            next = json.RootElement.TryGetProperty("next", out var token) ? token.GetString() : null;
        }

        return keys;
    }
}
