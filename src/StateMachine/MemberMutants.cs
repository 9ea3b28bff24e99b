#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of the rules against clones and mistaken membership changes. Each summary describes the wrong behaviour.
/// </summary>
public static class MemberMutants
{
    /// <summary>A node serves a second process with a member's name.</summary>
    public const string ServeClone = "serve-clone";

    /// <summary>A node believes a clone that claims a newer configuration, although its leader has none.</summary>
    public const string BelieveIsolatedClone = "believe-isolated-clone";

    /// <summary>A node with new addresses starts without looking for its original.</summary>
    public const string StartBesideOriginal = "start-beside-original";

    /// <summary>An outdated copy starts at once if its original does not respond.</summary>
    public const string DisplaceRestartingOriginal = "displace-restarting-original";

    /// <summary>The leader moves a running member to its clone.</summary>
    public const string MoveToClone = "move-to-clone";

    /// <summary>The leader moves a voter that the quorum needs to an address where it does not respond.</summary>
    public const string MoveWithoutQuorum = "move-without-quorum";

    /// <summary>A membership change counts on a voter that has not responded since it was requested.</summary>
    public const string TrustEarlierContact = "trust-earlier-contact";

    /// <summary>A member takes the address of another one that is running there.</summary>
    public const string SwapUnverified = "swap-unverified";

    public static readonly IReadOnlyList<string> All =
    [
        ServeClone,
        BelieveIsolatedClone,
        StartBesideOriginal,
        DisplaceRestartingOriginal,
        MoveToClone,
        MoveWithoutQuorum,
        TrustEarlierContact,
        SwapUnverified,
    ];
}
#endif
