using System.Numerics;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The quorum options of a request to a table without a leader. Null means the table's default.</summary>
/// <param name="W">How many replicas must store a write.</param>
/// <param name="R">How many replicas must respond to a read.</param>
/// <param name="Sloppy">
/// Whether fewer are enough when the others are unreachable. At least one is always needed.
/// </param>
/// <param name="N">
/// How many replicas the client expects the table to have. After that check, <see cref="WithDefaultsOf"/> reuses the
/// field for the table's own n, or null if all voters store the table.
/// </param>
internal readonly record struct RowOptions(int? W = null, int? R = null, bool? Sloppy = null, int? N = null)
{
    public const int All = LeaderlessSettings.All;

    public const int Majority = LeaderlessSettings.Majority;

    /// <summary>The fewest replicas that overlap every majority: 1 of 2, 2 of 3, or 2 of 4. For backups.</summary>
    public const int Half = -3;

    /// <summary>Which attempt of a write the request is; null when that is unknown.</summary>
    public WriteAttempt? Attempt { get; init; }

    /// <summary>Charges the record that the request reads to its caller's limits; null for no charge.</summary>
    public IRowMeter? Meter { get; init; }

    /// <summary>Whether that record is charged as rewritten, because the request stores its content again.</summary>
    public bool RewritesRecord { get; init; }

    /// <inheritdoc cref="Quorum.SkipsDown"/>
    public bool SkipsDown { get; init; }

    /// <summary>Rejects numbers that don't fit a table with this many replicas; null if they fit.</summary>
    public RowOutcome? CheckAgainst(int replicas)
    {
        if (N is not (null or All) && N != replicas)
        {
            return new RowOutcome.WrongReplicaCount(replicas);
        }

        return W > replicas || R > replicas ? new RowOutcome.QuorumTooLarge(W > replicas ? "w" : "r", replicas) : null;
    }

    /// <summary>The fewest replicas that can acknowledge such a write; null for a majority or all.</summary>
    public int? FewestCopiesIn(Table table) =>
        WithDefaultsOf(table) switch
        {
            { Sloppy: true } => 1,
            { W: > 0 and var count } => count,
            _ => null,
        };

    public RowOptions WithDefaultsOf(Table table)
    {
        var settings = table.Definition.Leaderless!;
        return this with
        {
            W = W ?? settings.W,
            R = R ?? settings.R,
            Sloppy = Sloppy ?? settings.Sloppy,
            N = Partitions.IsPlaced(table) ? settings.N : null,
        };
    }

    /// <summary>
    /// Computes the quorum within a replica set. A w or r above the number of replicas, as in a cluster that has
    /// shrunk, means all of them.
    /// </summary>
    public Quorum QuorumOf(ReplicaSet replicaSet, bool isWrite)
    {
        var requested = isWrite ? W : R;

        // While a partition moves, a request also needs a quorum of its future owners. Next has one bit for each.
        var neededNext = replicaSet.IsMoving ? Resolve(requested, BitOperations.PopCount(replicaSet.Next)) : 0;
#if CHAOS
        // A deliberate bug, which the chaos tests must detect: a read ignores the future owners.
        neededNext = !isWrite && Mutant.Is(PlacementMutants.ReadOldOnly) ? 0 : neededNext;
#endif
        var needed = Resolve(requested, Math.Max(1, replicaSet.Replicas));
        return new Quorum(replicaSet, needed, neededNext, IsSloppy: Sloppy == true) { SkipsDown = SkipsDown };
    }

    /// <summary>
    /// Resolves w or r to a number of replicas, out of the <paramref name="owners"/> that a partition has.
    /// </summary>
    private int Resolve(int? requested, int owners)
    {
        if (requested is not { } count || count == Majority)
        {
            return MajorityOf(owners);
        }

        if (count == Half)
        {
            return owners - MajorityOf(owners) + 1;
        }

        if (count == All)
        {
            return owners;
        }

        return N is { } n && owners > n ? ResolveAfterNWasLowered(count, n, owners) : Math.Min(count, owners);
    }

    /// <summary>
    /// Resolves a number for a partition that still has more owners than its table's n, because it has yet to move. A
    /// number that means all or a majority of n must mean all or a majority of those owners, or reads and writes might
    /// not overlap. For example, with n lowered from 5 to 3, w=3 needs all 5 owners, w=2 needs 3, and w=1 needs 1. With
    /// n lowered to 1, w=1 could mean either all or a majority. It counts as a majority, which is enough to overlap.
    /// </summary>
    private static int ResolveAfterNWasLowered(int count, int n, int owners)
    {
        var meansAll = count > 1 && count == n;
        if (meansAll)
        {
            return owners;
        }

        var meansMajority = count > n / 2;
        return meansMajority ? Math.Max(count, MajorityOf(owners)) : Math.Min(count, owners);
    }

    private static int MajorityOf(int owners) => (owners / 2) + 1;
}
