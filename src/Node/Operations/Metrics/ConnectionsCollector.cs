using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of both ports' connections, the limit on open files, and the budgets.</summary>
internal sealed class ConnectionsCollector(NodeConnections connections) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        foreach (var places in (ConnectionPlaces[])[connections.Http, connections.Peers])
        {
            sheet.Set(Series.Connections, places.Taken, places.Port);
            sheet.Set(Series.ConnectionsLimit, places.Most, places.Port);
            sheet.Count(Series.ConnectionsClosed, places.Closed, places.Port, "idle");
            sheet.Count(Series.ConnectionsClosed, places.Refused, places.Port, "refused");
        }

        sheet.Set(Series.OpenFilesLimit, connections.Limits.Files);
        foreach (var pool in connections.Budgets.All)
        {
            var isMemory = pool.Unit == BudgetUnit.Bytes;
            sheet.Set(isMemory ? Series.BudgetBytes : Series.BudgetFiles, pool.Used, pool.Name);
            sheet.Set(isMemory ? Series.BudgetMaximumBytes : Series.BudgetMaximumFiles, pool.Limit, pool.Name);
            sheet.Count(Series.BudgetRejections, pool.Rejected, pool.Name);
        }

        return default;
    }
}
