using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>Starts new lists after the consumers have stopped, so that a recovery finds unfinished events.</summary>
internal sealed class BacklogClient(ClientWorld world, Random chance) : Client(world, chance, Workload.List)
{
    private const int Lists = 5;

    /// <summary>Writes them.</summary>
    public async Task LeaveAsync()
    {
        for (var list = 0; list < Lists; list++)
        {
            await StepAsync(CancellationToken.None);
        }
    }

    /// <inheritdoc/>
    protected override Task StepAsync(CancellationToken stop) =>
        WriteAsync(
            Ask(OperationKind.Append, $"{DeliveryCheck.Prefix}backlog/{Now}") with
            {
                Value = NewValue(),
            },
            ("If-None-Match", "*")
        );
}
