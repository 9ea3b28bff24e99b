namespace RaftCluster.StateMachine;

/// <summary>
/// Is notified when leases start and end. The applying thread calls it after the change is written, so it must not
/// throw, block or write.
/// </summary>
public interface ILeaseListener
{
    /// <summary>There is a new lease.</summary>
    /// <param name="created">The revision that created it. This distinguishes leases that reuse an id.</param>
    /// <param name="ttlMs">How long it lasts without a keep-alive, in milliseconds.</param>
    void Granted(long id, long created, long ttlMs);

    /// <summary>A lease of shared rows has a later deadline, or has come from another site.</summary>
    /// <param name="created">The revision that gave it this deadline.</param>
    /// <param name="ttlMs">How long a keep-alive lets it last, in milliseconds.</param>
    /// <param name="leftMs">The time to its deadline, in milliseconds.</param>
    void Renewed(long id, long created, long ttlMs, long leftMs) => Granted(id, created, ttlMs);

    /// <summary>A lease has ended.</summary>
    /// <param name="created">The revision that created it.</param>
    void Ended(long id, long created);

    /// <summary>A table was dropped, and may have left leases over, which the leader must end.</summary>
    /// <param name="revision">The revision of the drop.</param>
    void TableDropped(long revision) { }

    /// <summary>
    /// All rows were replaced. The listener must reload the leases from <see cref="SystemTables.Leases"/>.
    /// </summary>
    void Reset();
}
