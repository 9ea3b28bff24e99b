namespace RaftCluster.StateMachine.Leases;

/// <summary>A lease that came or went.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Created">The revision that made it: an id may be chosen again once its lease has ended.</param>
/// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds; 0 when it is gone.</param>
/// <param name="LeftMs">The time to its deadline, if that travels between sites.</param>
internal readonly record struct LeaseEvent(long Id, long Created, long TtlMs, long? LeftMs = null);
