using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>A member that may own partitions.</summary>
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
    /// <summary>Stands for no member, or no partition.</summary>
    private const int None = -1;

    // Members are identified by their index in this array, and partitions by their number.
    private readonly Candidate[] _members;
    private readonly SortedSet<int>[] _partitionsOfMember;
    private readonly List<List<int>> _ownersOfPartition = [];

    /// <summary>
    /// For each member, all partitions in the order of its <see cref="RankOf"/> for them; built on first use.
    /// </summary>
    private readonly int[]?[] _rankedPartitions;

    /// <summary>The hash of the table's name, which makes each table rank the members differently.</summary>
    private readonly long _seed;

    /// <summary>
    /// How many zones may have <see cref="MaxInZone"/> replicas of a row. The others have one less, or as many as they
    /// have members. For example, 5 replicas in 3 large zones are spread 2, 2 and 1: the maximum is 2, and two zones
    /// may reach it.
    /// </summary>
    private readonly int _zonesAtMax;

    /// <summary>Creates a planner for the members that have a weight.</summary>
    /// <param name="n">How many replicas a row should have.</param>
    /// <param name="table">The table's name. Tables prefer different members, so that small ones spread too.</param>
    public Planner(IEnumerable<Candidate> members, int n, string table)
    {
        _seed = unchecked((long)Rank(partition: 0, table));

        // Sorted by name, so that the plan does not depend on the order in which the members are given.
        _members =
        [
            .. members.Where(member => member.Weight > 0).OrderBy(member => member.Disk.Node, StringComparer.Ordinal),
        ];
        _partitionsOfMember = Array.ConvertAll(_members, _ => new SortedSet<int>());
        _rankedPartitions = new int[]?[_members.Length];
        Replicas = Math.Min(n, _members.Length);

        // Raise the limit per zone until the zones can hold all replicas of a row. For example, with 5 replicas and
        // zones of 3, 3 and 1 members, a limit of 1 holds 1 + 1 + 1, and a limit of 2 holds 2 + 2 + 1.
        var zoneSizes = _members.CountBy(member => member.Zone).Select(zone => zone.Value).ToList();
        while (CapacityWith(MaxInZone) < Replicas)
        {
            MaxInZone++;
        }

        // Each replica that a lower limit can't hold brings one zone to the maximum: 5 - 3 = 2 in the example.
        _zonesAtMax = Replicas - CapacityWith(MaxInZone - 1);

        int CapacityWith(int limitPerZone) => zoneSizes.Sum(size => Math.Min(limitPerZone, size));
    }

    /// <summary>How many replicas a row gets: fewer than requested when too few members have a weight.</summary>
    public int Replicas { get; }

    public int MaxInZone { get; } = 1;

    /// <summary>
    /// Whether the table has fewer replicas in total than there are members, so that some members get none. An example
    /// is one partition with n = 3 on five members.
    /// </summary>
    private bool IsSparse => _ownersOfPartition.Count * Replicas < _members.Length;

    /// <summary>
    /// A hash that gives each partition its own fixed order of the members, as in rendezvous hashing. It breaks ties
    /// between equally loaded members: the lowest rank is preferred.
    /// </summary>
    public static ulong Rank(long partition, string node) =>
        XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(node), partition);

    /// <summary>Computes the plan. A planner keeps its assignments, so call this only once.</summary>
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
            // Each move either evens out the loads, or keeps them and goes to a member with a lower rank. So no replica
            // moves back, and the loop ends.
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
            .ToDictionary(member => member.Item.Disk.Node, member => member.Index, StringComparer.Ordinal);
        foreach (var (partition, disks) in current.Index())
        {
            _ownersOfPartition.Add([]);

            // Owners are matched by name, so a member that has lost its disk gets the partition on its new one.
            var stillMembers = disks
                .Select(disk => indexes.GetValueOrDefault(disk.Node, None))
                .Where(index => index != None);

            // When there are too many owners, as after n was lowered, those with the lowest load so far stay.
            var inOrder =
                disks.Length > Replicas ? stillMembers.OrderBy(LoadWithOneMore).ToList() : stillMembers.ToList();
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
            while (_ownersOfPartition[partition].Count < Replicas)
            {
                var member = LeastLoadedFitting(partition);
                if (member == None)
                {
                    break;
                }

                Assign(partition, member);
            }
        }
    }

    /// <summary>The member that fits a partition and would have the lowest load with it, if any fits.</summary>
    private int LeastLoadedFitting(int partition) =>
        Enumerable
            .Range(0, _members.Length)
            .Where(member => _members[member].AcceptsPartitions && Fits(member, partition))
            .OrderBy(member => (LoadWithOneMore(member), RankOf(member, partition)))
            .FirstOrDefault(None);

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
                var partition = BestToMove(giver, receiver);
                if (partition != None)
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
    /// Of the giver's partitions that fit the receiver, the one for which the receiver has the lowest rank.
    /// </summary>
    private int BestToMove(int giver, int receiver)
    {
        var ranked = _rankedPartitions[receiver] ??= [
            .. Enumerable.Range(0, _ownersOfPartition.Count).OrderBy(partition => RankOf(receiver, partition)),
        ];
        foreach (var partition in ranked)
        {
            if (_ownersOfPartition[partition].Contains(giver) && Fits(receiver, partition, without: giver))
            {
                return partition;
            }
        }

        return None;
    }

    /// <summary>
    /// Whether moving a replica improves the balance. With equal weights, it does if the giver has 5 partitions and the
    /// receiver 3, but not if the receiver has 4: that would only swap their loads.
    /// </summary>
    private bool ImprovesBalance(int receiver, int giver)
    {
        if (LoadWithOneMore(receiver) < Load(giver))
        {
            return true;
        }

        // In a sparse table (see IsSparse), a move to an idle member only swaps the loads 1 and 0. By the rule above, a
        // new member would never get a replica of such a table. So on a tie, the member with the lower rank gets it. A
        // sparse table has the same ranks for all partitions, so that of partition 0 will do.
        var isTieWithEmptyReceiver =
            _partitionsOfMember[receiver].Count == 0 && LoadWithOneMore(receiver) <= Load(giver);
        return IsSparse && isTieWithEmptyReceiver && RankOf(receiver, partition: 0) < RankOf(giver, partition: 0);
    }

    /// <summary>
    /// A member's rank for a partition; the lowest is preferred. A sparse table has one ranking for all its partitions,
    /// so that a replica which moves on a tie never moves back.
    /// </summary>
    private ulong RankOf(int member, int partition) =>
        Rank(unchecked(_seed + (IsSparse ? 0 : partition)), _members[member].Disk.Node);

    private void Assign(int partition, int member)
    {
        Expect.That(
            _ownersOfPartition[partition].Count < Replicas && !_ownersOfPartition[partition].Contains(member),
            "a partition has at most n owners, and each is another member"
        );
        _ownersOfPartition[partition].Add(member);
        _partitionsOfMember[member].Add(partition);
    }

    /// <summary>
    /// Whether a member may become an owner of a partition, in place of the owner <paramref name="without"/> if one is
    /// given. It must not be one yet, and must obey the zone rule: no zone has more than <see cref="MaxInZone"/> of the
    /// replicas, and at most <see cref="_zonesAtMax"/> zones have that many.
    /// </summary>
    private bool Fits(int member, int partition, int without = None)
    {
        if (_ownersOfPartition[partition].Contains(member))
        {
            return false;
        }

        var zones = _ownersOfPartition[partition]
            .Where(other => other != without)
            .Select(other => _members[other].Zone);
        var inZoneWithMember = 1 + zones.Count(zone => zone == _members[member].Zone);

        // Below the maximum the member always fits, and above it never. With a maximum of 1, each replica has a zone of
        // its own, so the zones need no counting.
        if (inZoneWithMember != MaxInZone || MaxInZone == 1)
        {
            return inZoneWithMember <= MaxInZone;
        }

        // The member would bring its zone to the maximum. With 4 replicas in 3 zones, only one zone may reach 2: the
        // spread 2, 2 and 0 would leave a zone unused.
        return zones.CountBy(zone => zone).Count(zone => zone.Value == MaxInZone) < _zonesAtMax;
    }

    /// <summary>A member's partitions per unit of weight.</summary>
    private double Load(int member) => (double)_partitionsOfMember[member].Count / _members[member].Weight;

    private double LoadWithOneMore(int member) =>
        (double)(_partitionsOfMember[member].Count + 1) / _members[member].Weight;
}
