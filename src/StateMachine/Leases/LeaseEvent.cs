namespace RaftCluster.StateMachine.Leases;

/// <summary>Reports that an entry created, renewed or ended a lease.</summary>
/// <param name="Created">The revision that created it. This distinguishes leases that reuse an id.</param>
/// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds; 0 when it has ended.</param>
/// <param name="LeftMs">The time to its deadline, for a lease whose deadline is replicated between sites.</param>
internal readonly record struct LeaseEvent(long Id, long Created, long TtlMs, long? LeftMs = null)
{
    /// <summary>No lease has this id.</summary>
    public const long IdOfDrop = 0;

    /// <summary>Stands for <see cref="ILeaseListener.TableDropped"/>.</summary>
    public static LeaseEvent TableDropped(long revision) => new(IdOfDrop, Created: revision, TtlMs: 0);
}
