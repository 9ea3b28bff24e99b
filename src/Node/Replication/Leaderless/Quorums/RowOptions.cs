using System.Numerics;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The quorum options of a request to a table without a leader. Null means the table's default.</summary>
/// <param name="W">How many replicas must store a write.</param>
/// <param name="R">How many replicas must respond to a read.</param>
/// <param name="Sloppy">
/// Whether fewer are enough when the others are unreachable. At least one is always needed.
/// </param>
/// <param name="N">
/// How many replicas the client expects the table to have. <see cref="WithDefaultsOf"/> replaces it with the n of a
/// placed table.
/// </param>
internal readonly record struct RowOptions(int? W = null, int? R = null, bool? Sloppy = null, int? N = null)
{
    /// <summary>The value that means all replicas, however many there are.</summary>
    public const int All = LeaderlessSettings.All;

    /// <summary>The value that means more than half of them.</summary>
    public const int Majority = -2;

    /// <summary>Which attempt of a write the request is; null when that is unknown.</summary>
    public WriteAttempt? Attempt { get; init; }

    /// <summary>Is charged for the record that the request reads; null for none.</summary>
    public IRowMeter? Meter { get; init; }

    /// <summary>Whether the request stores that record again, instead of replacing it.</summary>
    public bool RewritesRecord { get; init; }

    /// <summary>Rejects numbers that don't fit a table with this many replicas; null if they fit.</summary>
    public RowOutcome? CheckAgainst(int replicas)
    {
        if (N is not (null or All) && N != replicas)
        {
            return new RowOutcome.WrongReplicaCount(replicas);
        }

        return W > replicas || R > replicas ? new RowOutcome.QuorumTooLarge(W > replicas ? "w" : "r", replicas) : null;
    }

    /// <summary>Returns a copy with the table's defaults filled in.</summary>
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
        neededNext = !isWrite && Mutant.Is(PlacementMutants.ReadOldOnly) ? 0 : neededNext;
#endif
        var needed = Resolve(requested, Math.Max(1, replicaSet.Replicas));
        return new Quorum(replicaSet, needed, neededNext, IsSloppy: Sloppy == true);
    }

    /// <summary>
    /// Resolves w or r to a number of replicas, out of the <paramref name="owners"/> that a partition has.
    /// </summary>
    private int Resolve(int? requested, int owners)
    {
        var majority = (owners / 2) + 1;
        if (requested is not { } count || count == Majority)
        {
            return majority;
        }

        if (count == All)
        {
            return owners;
        }

        // After n was lowered, a partition keeps its former owners until it has moved. A number that means all or a
        // majority of n must then mean all or a majority of those owners, or reads and writes might not overlap. For
        // example, with n lowered from 5 to 3, w=3 needs all 5 owners, w=2 needs 3, and w=1 still needs 1.
        if (N is { } n && owners > n)
        {
            if (count > 1 && count == n)
            {
                return owners;
            }

            if (count > n / 2)
            {
                return Math.Max(count, majority);
            }
        }

        return Math.Min(count, owners);
    }
}
