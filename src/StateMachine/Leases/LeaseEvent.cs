namespace RaftCluster.StateMachine.Leases;

/// <summary>Reports that an entry created, renewed or ended a lease.</summary>
/// <param name="Created">The revision that created it. This distinguishes leases that reuse an id.</param>
/// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds; 0 when it has ended.</param>
/// <param name="LeftMs">The time to its deadline, for a lease whose deadline is replicated between sites.</param>
internal readonly record struct LeaseEvent(long Id, long Created, long TtlMs, long? LeftMs = null)
{
    /// <summary>Stands for <see cref="ILeaseListener.TableDropped"/>. No lease has the id 0.</summary>
    public static LeaseEvent TableDropped => default;
}
