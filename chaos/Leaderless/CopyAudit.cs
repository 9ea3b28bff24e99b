using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Checks a table without a leader after all faults are healed. It waits until the replicas have converged by
/// themselves, and then reads each row from all of them.
/// </summary>
internal sealed class CopyAudit(FaultContext context, string table, IReadOnlyList<string> rows)
    : CopyClient(context.World, new Random(1), table)
{
    /// <summary>How many clients share the rows. Between regions, one alone would read for many minutes.</summary>
    private const int Readers = 16;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <summary>Goes through all tables without a leader that were used.</summary>
    /// <exception cref="HarnessException">A row can't be read.</exception>
    public static Task RunAllAsync(FaultContext context) =>
        Task.WhenAll(
            Used(context)
                .Select(async table =>
                {
                    using var audit = new CopyAudit(
                        context,
                        table.Key,
                        [.. table.Select(operation => operation.Key).Distinct()]
                    );
                    await audit.StepAsync(CancellationToken.None);
                })
        );

    /// <summary>Whether a node's own replicas of all these tables are complete.</summary>
    public static async Task<bool> IsCompleteAsync(ClientWorld world, NodeProcess node) =>
        (await Task.WhenAll(world.LeaderlessTables.Select(table => CopiesAsync(node, table)))).All(copies =>
            copies.Any(copy => copy.Node == node.Id && copy.Hash is not null)
        );

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        string? flaw = null;
        var bound = _bound + context.World.PurgeTime;
        if (!await Until.IsAsync(bound, async () => (flaw = await FindFlawAsync()) is null))
        {
            context.Violate(
                new Violation(
                    Promise.CopiesConverge,
                    WorkloadName,
                    $"complete and equal copies within {bound.TotalSeconds} s of the last healing",
                    flaw!
                )
            );
            return;
        }

        await Task.WhenAll(
            rows.Chunk((rows.Count / Readers) + 1)
                .Select(async share =>
                {
                    using var reader = new CopyAudit(context, WorkloadName, share);
                    await reader.ReadAsync();
                })
        );
    }

    private async Task ReadAsync()
    {
        foreach (var row in rows)
        {
            if (!await Until.IsAsync(_bound, async () => (await GetAsync(row, FromAll)).Done.Outcome == Outcome.Ok))
            {
                throw new HarnessException(
                    $"the row {row} of {WorkloadName} can't be read from all copies, though all is healed"
                );
            }
        }
    }

    private static IEnumerable<IGrouping<string, Operation>> Used(FaultContext context) =>
        context
            .Journal.Records.OfType<Operation>()
            .Where(operation => operation.IsLeaderless)
            .Where(operation => operation.Kind != OperationKind.List)
            .GroupBy(operation => operation.Workload);

    /// <summary>
    /// The hash of each replica, null for one that is silent or incomplete; no replicas when the node does not respond.
    /// </summary>
    private static async Task<(string Node, string? Hash)[]> CopiesAsync(NodeProcess node, string table) =>
        await PlacementCalls.GetAsync(node, table, "copies") is not { } found
            ? []
            :
            [
                .. found
                    .GetProperty("copies")
                    .EnumerateArray()
                    .Select(copy =>
                        (
                            copy.GetProperty("node").GetString()!,
                            copy.TryGetProperty("complete", out var complete) && complete.GetBoolean()
                                ? copy.GetProperty("hash").GetString()
                                : null
                        )
                    ),
            ];

    private async Task<string?> FindFlawAsync()
    {
        if (ReplicasOf(context.World, WorkloadName) is { } replicas)
        {
            var flaw = await PlacedAudit.FindFlawAsync(context.Nodes, WorkloadName, replicas, rows);

            // Inspecting takes many requests, which would slow the moves down.
            await Task.Delay(flaw is null ? TimeSpan.Zero : TimeSpan.FromSeconds(1), CancellationToken.None);
            return flaw;
        }

        var copies = await CopiesAsync(context.Nodes[0], WorkloadName);
        return copies.Select(copy => copy.Hash).Distinct().ToList() is [not null] ? null : string.Join(", ", copies);
    }
}
