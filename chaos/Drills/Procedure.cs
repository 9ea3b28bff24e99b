using RaftCluster.Chaos.Regions;

namespace RaftCluster.Chaos.Drills;

/// <summary>
/// What an operator does by one part of the manual. It gets a healthy production cluster, which may be the result of
/// any other procedure, and must leave one.
/// </summary>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Sections">
/// The sections that it follows, such as <c>members.md#adding-a-node</c>. It fails unless it runs every command in
/// their blocks, apart from the blocks that are marked <c>not run</c>.
/// </param>
/// <param name="RunAsync">Its steps.</param>
internal sealed record Procedure(string Name, string[] Sections, Func<Drill, Task> RunAsync)
{
    private const int ChainLength = 3;

    /// <summary>The pages whose commands must all be drilled, or say why they are not.</summary>
    public static IReadOnlyList<string> Pages { get; } =
    [
        "members.md",
        "autopilot.md",
        "upgrade.md",
        "../replicate/leaderless-repair.md",
        "backup.md",
        "archive.md",
        "damage.md",
        "../replicate/site-recovery.md",
    ];

    public static IReadOnlyList<Procedure> All { get; } =
    [
        .. MemberProcedures.All,
        .. AutopilotProcedures.All,
        .. UpgradeProcedures.All,
        .. LeaderlessProcedures.All,
        .. RotationProcedures.All,
        .. BackupProcedures.All,
        .. ArchiveProcedures.All,
        .. RecoveryProcedures.All,
        .. DamageProcedures.All,
        .. Outage.All,
        .. FailoverProcedures.All,
        .. SiteProcedures.All,
        .. TableProcedures.All,
    ];

    /// <summary>Whether its cluster is created by the previous release. Such a procedure can only begin a chain.</summary>
    public bool StartsOnPreviousRelease { get; init; }

    /// <summary>Whether it creates and checks a <see cref="World"/> instead. Such a procedure is in no chain.</summary>
    public bool HasOwnSites { get; init; }

    /// <summary>Draws different procedures, which are to run on one cluster.</summary>
    public static List<Procedure> Chain(int seed)
    {
        var shuffled = All.Where(each => !each.HasOwnSites).ToArray();
        new Random(seed).Shuffle(shuffled);
        return [.. shuffled.Where((each, at) => at == 0 || !each.StartsOnPreviousRelease).Take(ChainLength)];
    }
}
