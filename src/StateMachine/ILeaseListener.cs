namespace RaftCluster.StateMachine;

/// <summary>
/// Hears of leases as they come and go. Called by the thread that applies, after what it tells was written; must not
/// throw, wait, or write.
/// </summary>
public interface ILeaseListener
{
    /// <summary>There is a new lease.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="created">The revision that made it: an id may be chosen again once its lease has ended.</param>
    /// <param name="ttlMs">How long it lasts without a keep-alive, in milliseconds.</param>
    void Granted(long id, long created, long ttlMs);

    /// <summary>A lease of shared rows has a later deadline, or has come from another site.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="created">The revision that gave it this deadline.</param>
    /// <param name="ttlMs">How long a keep-alive lets it last, in milliseconds.</param>
    /// <param name="leftMs">The time to its deadline, in milliseconds.</param>
    void Renewed(long id, long created, long ttlMs, long leftMs) => Granted(id, created, ttlMs);

    /// <summary>A lease is gone.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="created">The revision that made it.</param>
    void Ended(long id, long created);

    /// <summary>Other rows took the place of all before: what leases there are stands in <see cref="SystemTables.Leases"/>.</summary>
    void Reset();
}
