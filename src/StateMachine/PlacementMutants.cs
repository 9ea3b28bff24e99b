#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of placed tables: tables without a leader, whose partitions each lie on only some nodes. The layout says
/// on which. A <see cref="Mutant"/> is a deliberate bug that the chaos harness enables, to show that its checks would
/// detect it. Each constant names one, and its summary describes the bug.
/// </summary>
public static class PlacementMutants
{
    /// <summary>
    /// A partition switches to its new replicas in one step, without a joint phase in which both sets count.
    /// </summary>
    public const string SwitchWithoutJoint = "switch-without-joint";

    /// <summary>A new replica of a partition reads only one old replica.</summary>
    public const string FillFromOne = "fill-from-one";

    /// <summary>A new replica of a partition reads only half of the old replicas.</summary>
    public const string SkipSilentSource = "skip-silent-source";

    /// <summary>Responses do not tell a coordinator that its layout is outdated.</summary>
    public const string IgnoreNewerStep = "ignore-newer-step";

    /// <summary>A response names the layout from before its writes were synced.</summary>
    public const string StepBeforeSync = "step-before-sync";

    /// <summary>A replica does not store the layouts that it has learned of on its disk.</summary>
    public const string FenceInMemory = "fence-in-memory";

    /// <summary>Reads during a move query only the old replicas.</summary>
    public const string ReadOldOnly = "read-old-only";

    /// <summary>When a partition gets fewer replicas, the remaining ones fetch nothing.</summary>
    public const string ShrinkWithoutFill = "shrink-without-fill";

    /// <summary>An empty disk counts as the one that it replaces.</summary>
    public const string DiskByName = "disk-by-name";

    /// <summary>
    /// Stand-ins, which keep a hinted row for a replica that is down, count for the quorum of a strict write.
    /// </summary>
    public const string StandInCountsStrictly = "stand-in-counts-strictly";

    /// <summary>A hinted row is removed although the replicas have not received it.</summary>
    public const string DropUndelivered = "drop-undelivered";

    /// <summary>Tombstones are forgotten although a member may have a hinted row.</summary>
    public const string SweepIgnoresHintedRows = "sweep-ignores-strays";

    /// <summary>A node continues to stamp with its id after it has removed hinted rows.</summary>
    public const string OriginOutlivesPartition = "origin-outlives-partition";

    /// <summary>A voter that is being rebuilt counts for the majority that a change of the voters must leave.</summary>
    public const string CountRebuiltVoter = "count-rebuilt-voter";

    /// <summary>An old folder whose tables are all marked as incomplete passes for a new one.</summary>
    public const string TrustOldFolder = "trust-old-folder";

    /// <summary>After a recovery, a folder keeps the tables that the recovered cluster has lost.</summary>
    public const string KeepLostTables = "keep-lost-tables";

    /// <summary>A member counts as dead whenever the leader has not just heard from it.</summary>
    public const string DeadAtOnce = "dead-at-once";

    public static readonly IReadOnlyList<string> All =
    [
        SwitchWithoutJoint,
        FillFromOne,
        SkipSilentSource,
        IgnoreNewerStep,
        StepBeforeSync,
        FenceInMemory,
        ReadOldOnly,
        ShrinkWithoutFill,
        DiskByName,
        StandInCountsStrictly,
        DropUndelivered,
        SweepIgnoresHintedRows,
        OriginOutlivesPartition,
        CountRebuiltVoter,
        TrustOldFolder,
        KeepLostTables,
        DeadAtOnce,
    ];
}
#endif
