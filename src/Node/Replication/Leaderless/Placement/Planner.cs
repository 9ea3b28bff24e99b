using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>A member that may own partitions.</summary>
/// <param name="Disk">Its current disk.</param>
/// <param name="Zone">Its zone. Members of a zone may fail together, so a row's replicas are spread over zones.</param>
/// <param name="Weight">Its relative share; with 0 it owns nothing.</param>
/// <param name="AcceptsPartitions">Whether it can accept more partitions now. One that can't keeps what it has.</param>
internal readonly record struct Candidate(Disk Disk, string Zone, int Weight, bool AcceptsPartitions = true);

/// <summary>
/// Computes which members should own each partition of a table. It keeps the current owners that still fit, fills the
/// gaps with the least loaded members, and then evens out the loads. Spreading over zones takes priority over weights.
/// The same input always gives the same plan.
/// </summary>
/// <remarks>
/// A member's load is its number of partitions divided by its weight. For example, with 64 partitions, n = 3 and four
/// members of equal weight in separate zones, each member owns 48. A fifth member takes over about 38 of the 192
/// replicas, and the others stay where they are.
/// </remarks>
internal sealed class Planner
{
    // Members are identified by their index in this array, and partitions by their number.
    private readonly Candidate[] _members;
    private readonly SortedSet<int>[] _partitionsOfMember;
    private readonly List<List<int>> _ownersOfPartition = [];

    /// <summary>The hash of the table's name, which makes each table rank the members differently.</summary>
    private readonly long _seed;

    /// <summary>
    /// How many zones may have <see cref="MaxInZone"/> replicas of a row. The others have one less, or as many as they
    /// have members. For example, 5 replicas in 3 large zones are spread 2, 2 and 1: the maximum is 2, and two zones
    /// may reach it.
    /// </summary>
    private readonly int _zonesAtMax;

    /// <summary>Creates a planner for one plan.</summary>
    /// <param name="members">The members.</param>
    /// <param name="n">How many replicas a row should have.</param>
    /// <param name="table">The table's name. Tables prefer different members, so that small ones spread too.</param>
    public Planner(IEnumerable<Candidate> members, int n, string table)
    {
        _seed = unchecked((long)Rank(partition: 0, table));
        _members = [.. members.Where(one => one.Weight > 0).OrderBy(one => one.Disk.Node, StringComparer.Ordinal)];
        _partitionsOfMember = Array.ConvertAll(_members, _ => new SortedSet<int>());
        Replicas = Math.Min(n, _members.Length);
        var zones = _members.CountBy(member => member.Zone).Select(zone => zone.Value).ToList();
        // Raise the limit per zone until the zones together can hold all replicas of a row.
        while (zones.Sum(size => Math.Min(MaxInZone, size)) < Replicas)
        {
            MaxInZone++;
        }

        // The replicas that are left when every zone has up to one less than the maximum.
        _zonesAtMax = Replicas - zones.Sum(size => Math.Min(MaxInZone - 1, size));
    }

    /// <summary>How many replicas a row gets: fewer than requested when too few members have a weight.</summary>
    public int Replicas { get; }

    /// <summary>The maximum number of replicas of a row in one zone.</summary>
    public int MaxInZone { get; } = 1;

    /// <summary>
    /// Whether the table has fewer replicas in total than there are members, so that some members get none.
    /// </summary>
    private bool IsSparse => _ownersOfPartition.Count * Replicas < _members.Length;

    /// <summary>A hash that orders a partition's preference for members, as in rendezvous hashing.</summary>
    public static ulong Rank(long partition, string node) =>
        XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(node), partition);

    /// <summary>Computes the plan.</summary>
    /// <param name="current">The current owners of each partition.</param>
    /// <returns>
    /// The owners of each partition; fewer than <see cref="Replicas"/> where no accepting member fits.
    /// </returns>
    public ImmutableArray<Disk>[] Plan(IEnumerable<ImmutableArray<Disk>> current)
    {
        KeepCurrentOwners(current);
        FillGaps();
        while (MoveOne())
        {
            // A replica moves only if its receiver ends up less loaded than its giver was, or equally loaded and ranked
            // first. So the loop can't oscillate.
        }

        return
        [
            .. _ownersOfPartition.Select(owners => owners.Select(member => _members[member].Disk).ToImmutableArray()),
        ];
    }

    /// <summary>
    /// Assigns each partition to those of its current owners that still have a weight and satisfy the zone rule.
    /// </summary>
    private void KeepCurrentOwners(IEnumerable<ImmutableArray<Disk>> current)
    {
        var indexes = _members
            .Index()
            .ToDictionary(one => one.Item.Disk.Node, one => one.Index, StringComparer.Ordinal);
        foreach (var (partition, disks) in current.Index())
        {
            _ownersOfPartition.Add([]);

            var known = disks.Select(disk => indexes.GetValueOrDefault(disk.Node, -1)).Where(member => member >= 0);

            // When there are too many owners, the least loaded stay.
            var inOrder = disks.Length > Replicas ? known.OrderBy(LoadWithOneMore).ToList() : known.ToList();
            foreach (var member in inOrder)
            {
                if (_ownersOfPartition[partition].Count < Replicas && Fits(member, partition))
                {
                    Assign(partition, member);
                }
            }
        }
    }

    /// <summary>Gives each partition that has too few owners the least loaded members that fit.</summary>
    private void FillGaps()
    {
        for (var partition = 0; partition < _ownersOfPartition.Count; partition++)
        {
            while (
                _ownersOfPartition[partition].Count < Replicas && LeastLoadedFitting(partition) is >= 0 and var member
            )
            {
                Assign(partition, member);
            }
        }
    }

    /// <summary>The member that fits a partition and would have the lowest load with it; -1 if none fits.</summary>
    private int LeastLoadedFitting(int partition) =>
        Enumerable
            .Range(0, _members.Length)
            .Where(member => _members[member].AcceptsPartitions && Fits(member, partition))
            .OrderBy(member => (LoadWithOneMore(member), RankOf(member, partition)))
            .FirstOrDefault(-1);

    /// <summary>
    /// Moves one replica from a more loaded member to a less loaded one; false if no move improves the balance.
    /// </summary>
    private bool MoveOne()
    {
        var members = Enumerable.Range(0, _members.Length).ToList();
        var receivers = members
            .Where(member => _members[member].AcceptsPartitions)
            .OrderBy(member => LoadWithOneMore(member))
            .ToList();
        foreach (var giver in members.OrderByDescending(member => Load(member)))
        {
            foreach (var receiver in receivers.Where(receiver => ImprovesBalance(receiver, giver)))
            {
                var partition = _partitionsOfMember[giver]
                    .Where(one => Fits(receiver, one, without: giver))
                    .OrderBy(one => RankOf(receiver, one))
                    .FirstOrDefault(-1);
                if (partition >= 0)
                {
                    _ownersOfPartition[partition][_ownersOfPartition[partition].IndexOf(giver)] = receiver;
                    _partitionsOfMember[giver].Remove(partition);
                    _partitionsOfMember[receiver].Add(partition);
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>
    /// Whether moving a replica improves the balance. In a table with fewer replicas than members, rank breaks ties, so
    /// that a new member gets its share of such tables.
    /// </summary>
    private bool ImprovesBalance(int receiver, int giver)
    {
        if (LoadWithOneMore(receiver) < Load(giver))
        {
            return true;
        }

        var isTieWithEmptyReceiver =
            _partitionsOfMember[receiver].Count == 0 && LoadWithOneMore(receiver) <= Load(giver);
        return IsSparse && isTieWithEmptyReceiver && RankOf(receiver, partition: 0) < RankOf(giver, partition: 0);
    }

    /// <summary>
    /// A member's rank for a partition; the lowest is preferred. A sparse table ranks members alike for all partitions.
    /// </summary>
    private ulong RankOf(int member, int partition) =>
        Rank(unchecked(_seed + (IsSparse ? 0 : partition)), _members[member].Disk.Node);

    private void Assign(int partition, int member)
    {
        Invariant.Holds(
            _ownersOfPartition[partition].Count < Replicas && !_ownersOfPartition[partition].Contains(member),
            "a partition has at most n owners, and each is another member"
        );
        _ownersOfPartition[partition].Add(member);
        _partitionsOfMember[member].Add(partition);
    }

    /// <summary>
    /// Whether a member may own a partition, once the owner <paramref name="without"/> has left it: the zones' numbers
    /// of replicas differ by at most one, unless a zone has too few members.
    /// </summary>
    private bool Fits(int member, int partition, int without = -1)
    {
        if (_ownersOfPartition[partition].Contains(member))
        {
            return false;
        }

        var zones = _ownersOfPartition[partition]
            .Where(other => other != without)
            .Select(other => _members[other].Zone);
        var inZone = 1 + zones.Count(zone => zone == _members[member].Zone);
        // Below the maximum the member always fits, and above it never. A maximum of 1 is open to every zone.
        if (inZone != MaxInZone || MaxInZone == 1)
        {
            return inZone <= MaxInZone;
        }

        // The member would bring its zone to the maximum, which only so many zones may have.
        return zones.CountBy(zone => zone).Count(zone => zone.Value == MaxInZone) < _zonesAtMax;
    }

    /// <summary>A member's partitions per unit of weight.</summary>
    private double Load(int member) => (double)_partitionsOfMember[member].Count / _members[member].Weight;

    /// <summary>The load that a member would have with one more partition.</summary>
    private double LoadWithOneMore(int member) =>
        (double)(_partitionsOfMember[member].Count + 1) / _members[member].Weight;
}
