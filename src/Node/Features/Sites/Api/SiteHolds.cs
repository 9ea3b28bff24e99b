using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Keeps the history that other sites have not confirmed, up to a maximum age.</summary>
internal sealed class SiteHolds(TimeSpan maxAge) : IHistoryHolder
{
    // A site that misses history copies the tables again.
    public bool YieldsToRequests => true;

    public IEnumerable<HistoryHold> HoldsIn(IRowReader rows) => [new("sites", SiteBacklog.OldestNeeded(rows), maxAge)];

    // The links store what each site has confirmed as they go.
    public Task SavePositionsAsync(CancellationToken cancellation) => Task.CompletedTask;
}
