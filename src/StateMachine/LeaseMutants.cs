#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>The names of deliberate bugs in leases, which the simulation must detect.</summary>
public static class LeaseMutants
{
    /// <summary>A leader acknowledges a keep-alive without confirming that it still leads.</summary>
    public const string RenewWithoutMajority = "renew-without-majority";

    /// <summary>The leader keeps the lease of a lock's waiter alive after the wait has ended.</summary>
    public const string HoldOutlivesWait = "hold-outlives-wait";

    public static readonly IReadOnlyList<string> All = [RenewWithoutMajority, HoldOutlivesWait];
}
#endif
