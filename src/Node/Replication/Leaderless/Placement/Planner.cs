using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>A member that may own partitions.</summary>
/// <param name="Disk">Its current disk.</param>
/// <param name="Zone">Its zone.</param>
/// <param name="Weight">Its relative share; with 0 it owns nothing.</param>
/// <param name="Takes">Whether it can accept more partitions now. One that can't keeps what it has.</param>
internal readonly record struct Candidate(Disk Disk, string Zone, int Weight, bool Takes = true);

/// <summary>
/// Computes which members should own each partition of a table. It keeps the current owners that still fit, fills the
/// gaps with the least loaded members, and then evens out the loads. Spreading over zones takes priority over weights.
/// The same input always gives the same plan.
/// </summary>
internal sealed class Planner
{
    private readonly Candidate[] _able;
    private readonly SortedSet<int>[] _held;
    private readonly List<List<int>> _holders = [];
    private readonly long _seed;

    /// <summary>
    /// How many zones may have <see cref="MostInZone"/> replicas of a row, when all others have their share.
    /// </summary>
    private readonly int _fullZones;

    /// <summary>Creates a planner for one plan.</summary>
    /// <param name="members">The members.</param>
    /// <param name="n">How many replicas a row should have.</param>
    /// <param name="table">The table's name. Tables prefer different members, so that small ones spread too.</param>
    public Planner(IEnumerable<Candidate> members, int n, string table)
    {
        _seed = unchecked((long)Rank(0, table));
        _able = [.. members.Where(one => one.Weight > 0).OrderBy(one => one.Disk.Node, StringComparer.Ordinal)];
        _held = Array.ConvertAll(_able, _ => new SortedSet<int>());
        Copies = Math.Min(n, _able.Length);
        var zones = _able.CountBy(member => member.Zone).Select(zone => zone.Value).ToList();
        while (zones.Sum(size => Math.Min(MostInZone, size)) < Copies)
        {
            MostInZone++;
        }

        _fullZones = Copies - zones.Sum(size => Math.Min(MostInZone - 1, size));
    }

    /// <summary>How many replicas a row gets: fewer than requested when too few members have a weight.</summary>
    public int Copies { get; }

    /// <summary>The maximum number of replicas of a row in one zone.</summary>
    public int MostInZone { get; } = 1;

    private bool IsSparse => _holders.Count * Copies < _able.Length;

    /// <summary>A hash that orders a partition's preference for members, as in rendezvous hashing.</summary>
    public static ulong Rank(long partition, string node) =>
        XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(node), partition);

    /// <summary>Computes the plan.</summary>
    /// <param name="present">The current owners of each partition.</param>
    /// <returns>The owners of each partition; fewer than <see cref="Copies"/> where no accepting member fits.</returns>
    public ImmutableArray<Disk>[] Plan(IEnumerable<ImmutableArray<Disk>> present)
    {
        Keep(present);
        FillGaps();
        while (MoveOne())
        {
            // A replica moves only if its receiver ends up less loaded than its giver was, or equally loaded and ranked
            // first. So the loop can't oscillate.
        }

        return [.. _holders.Select(holders => holders.Select(member => _able[member].Disk).ToImmutableArray())];
    }

    private void Keep(IEnumerable<ImmutableArray<Disk>> present)
    {
        var places = _able.Index().ToDictionary(one => one.Item.Disk.Node, one => one.Index, StringComparer.Ordinal);
        foreach (var (partition, disks) in present.Index())
        {
            _holders.Add([]);

            // When there are too many owners, the least loaded stay.
            var known = disks.Select(disk => places.GetValueOrDefault(disk.Node, -1)).Where(member => member >= 0);
            foreach (var member in disks.Length > Copies ? [.. known.OrderBy(one => Load(one, 1))] : known.ToList())
            {
                if (_holders[partition].Count < Copies && Fits(member, partition))
                {
                    Give(partition, member);
                }
            }
        }
    }

    private void FillGaps()
    {
        for (var partition = 0; partition < _holders.Count; partition++)
        {
            while (_holders[partition].Count < Copies && LeastLoaded(partition) is >= 0 and var member)
            {
                Give(partition, member);
            }
        }
    }

    private int LeastLoaded(int partition) => Enumerable.Range(0, _able.Length)
        .Where(member => _able[member].Takes && Fits(member, partition))
        .OrderBy(member => (Load(member, 1), RankOf(member, partition)))
        .FirstOrDefault(-1);

    private bool MoveOne()
    {
        var members = Enumerable.Range(0, _able.Length).ToList();
        var takers = members.Where(member => _able[member].Takes).OrderBy(member => Load(member, 1)).ToList();
        foreach (var giver in members.OrderByDescending(member => Load(member)))
        {
            foreach (var taker in takers.Where(taker => IsBetter(taker, giver)))
            {
                var partition = _held[giver].Where(one => Fits(taker, one, without: giver))
                    .OrderBy(one => RankOf(taker, one))
                    .FirstOrDefault(-1);
                if (partition >= 0)
                {
                    _holders[partition][_holders[partition].IndexOf(giver)] = taker;
                    _held[giver].Remove(partition);
                    _held[taker].Add(partition);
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
    private bool IsBetter(int taker, int giver) => Load(taker, 1) < Load(giver)
        || (IsSparse && _held[taker].Count == 0 && Load(taker, 1) <= Load(giver) && RankOf(taker, 0) < RankOf(giver, 0));

    private ulong RankOf(int member, int partition) =>
        Rank(unchecked(_seed + (IsSparse ? 0 : partition)), _able[member].Disk.Node);

    private void Give(int partition, int member)
    {
        Invariant.Holds(
            _holders[partition].Count < Copies && !_holders[partition].Contains(member),
            "a partition has at most n holders, and each is another member");
        _holders[partition].Add(member);
        _held[member].Add(partition);
    }

    /// <summary>
    /// Whether a member may own a partition: zones differ by at most one replica, unless a zone has too few members.
    /// </summary>
    private bool Fits(int member, int partition, int without = -1)
    {
        if (_holders[partition].Contains(member))
        {
            return false;
        }

        var zones = _holders[partition].Where(other => other != without).Select(other => _able[other].Zone);
        var inZone = 1 + zones.Count(zone => zone == _able[member].Zone);
        if (inZone != MostInZone || MostInZone == 1)
        {
            return inZone <= MostInZone;
        }

        return zones.CountBy(zone => zone).Count(zone => zone.Value == MostInZone) < _fullZones;
    }

    private double Load(int member, int more = 0) => (double)(_held[member].Count + more) / _able[member].Weight;
}
