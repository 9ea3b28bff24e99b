using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>Fills a pool as other clients would, until the reservation is disposed.</summary>
internal static class PoolFilling
{
    /// <summary>Leaves nothing, also when others give back what they hold now.</summary>
    public static Reservation Fill(this MemoryBudget pool) => pool.Leave(-pool.SmallReserve);

    /// <summary>Leaves so many bytes for large reservations, and what is kept for small ones.</summary>
    public static Reservation Leave(this MemoryBudget pool, long bytes)
    {
        var others = pool.Open();
        others.Resize(pool.Limit - pool.SmallReserve - bytes);
        return others;
    }
}
