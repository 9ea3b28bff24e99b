using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of the connections on the HTTP port and the peer port, the limit on open files, and the
/// budgets of memory and files.
/// </summary>
internal sealed class ConnectionsCollector(NodeConnections connections) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        foreach (var slots in (ConnectionSlots[])[connections.Http, connections.Peers])
        {
            // The arguments after a metric's value are its labels. Closed counts the idle connections that were closed
            // to free a slot.
            writer.Set(Series.Connections, slots.Taken, slots.Port);
            writer.Set(Series.ConnectionsLimit, slots.Max, slots.Port);
            writer.Count(Series.ConnectionsClosed, slots.Closed, slots.Port, "idle");
            writer.Count(Series.ConnectionsClosed, slots.Rejected, slots.Port, "refused");
        }

        writer.Set(Series.OpenFilesLimit, connections.Limits.Files);
        foreach (var pool in connections.Budgets.All)
        {
            var isMemory = pool.Unit == BudgetUnit.Bytes;
            writer.Set(isMemory ? Series.BudgetBytes : Series.BudgetFiles, pool.Used, pool.Name);
            writer.Set(isMemory ? Series.BudgetMaximumBytes : Series.BudgetMaximumFiles, pool.Limit, pool.Name);
            writer.Count(Series.BudgetRejections, pool.Rejected, pool.Name);
        }

        return default;
    }
}
