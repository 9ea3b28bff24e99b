using System.Collections.Immutable;

namespace RaftCluster.Node.Platform.Space;

/// <summary>
/// Divides a disk's free space among the stores on it, so that their rewrites together do not touch the reserve.
/// </summary>
public sealed class DiskBudget
{
    private ImmutableArray<(Func<long> Working, Action<long> Limit)> _stores = [];
    private int _isReclaiming;

    /// <summary>The working space that all stores need in addition to the reserve, in bytes.</summary>
    public long Working => _stores.Sum(store => store.Working());

    /// <summary>Registers a store.</summary>
    /// <param name="working">Returns the working space that it needs, in bytes.</param>
    /// <param name="limit">Receives how many bytes its rewrites may use.</param>
    public void Add(Func<long> working, Action<long> limit) =>
        ImmutableInterlocked.Update(ref _stores, stores => stores.Add((working, limit)));

    /// <summary>
    /// Sets each store's limit: what the others do not need, or if space is short, a share in proportion to its need.
    /// </summary>
    /// <param name="free">The free bytes beyond the reserve.</param>
    public void Share(long free)
    {
        var stores = _stores;
        var needs = stores.Select(store => store.Working()).ToArray();
        var totalNeed = needs.Sum();
        foreach (var (at, need) in needs.Index())
        {
            var needOfOthers = totalNeed - need;
            var limit = free >= totalNeed ? free - needOfOthers : (long)((double)free * need / Math.Max(1, totalNeed));
            stores[at].Limit(limit);
        }
    }

    /// <summary>
    /// Lets one store at a time reclaim space, because each assumes that it may use all free bytes for that.
    /// </summary>
    /// <param name="reclaim">Reclaims the space, and returns whether it finished.</param>
    /// <returns>Its result; null if another store is reclaiming.</returns>
    public bool? TryReclaim(Func<bool> reclaim)
    {
        if (Interlocked.Exchange(ref _isReclaiming, 1) == 1)
        {
            return null;
        }

        try
        {
            return reclaim();
        }
        finally
        {
            Volatile.Write(ref _isReclaiming, 0);
        }
    }
}
