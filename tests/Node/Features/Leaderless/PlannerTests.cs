using System.Collections.Immutable;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

public sealed class PlannerTests
{
    private static readonly ImmutableArray<Disk>[] _empty = [.. Enumerable.Repeat(ImmutableArray<Disk>.Empty, 256)];

    [Fact]
    public void Each_join_moves_little_and_leaves_the_members_even()
    {
        var plan = new Planner(Members(3), 3, "t").Plan(_empty);
        for (var count = 4; count <= 12; count++)
        {
            var next = new Planner(Members(count), 3, "t").Plan(plan);

            Assert.InRange(next.Zip(plan).Sum(pair => pair.First.Except(pair.Second).Count()), 1, 1.1 * 768 / count);
            Assert.InRange(Held(next).Values.Max(), 1, 1.05 * 768 / count);
            Assert.Equal(next.Select(Names), new Planner(Members(count), 3, "t").Plan(next).Select(Names));
            plan = next;
        }
    }

    [Fact]
    public void Zones_come_before_weights()
    {
        var members = Members(7)
            .Select((member, at) => member with { Zone = $"z{at / 3}", Weight = at == 0 ? 200 : 100 });

        var held = Held(new Planner(members, 3, "t").Plan(_empty));

        Assert.Equal((128, 64, 256), (held["n0"], held["n1"], held["n6"]));
    }

    [Fact]
    public void A_member_that_is_down_keeps_its_partitions_and_gets_no_more()
    {
        var plan = new Planner(Members(4), 3, "t").Plan(_empty);
        var members = Members(5).Select((member, at) => member with { AcceptsPartitions = at is 1 or 2 or 3 });

        Assert.Equal(plan.Select(Names), new Planner(members, 3, "t").Plan(plan).Select(Names));
    }

    [Theory]
    [InlineData(4, 3)]
    [InlineData(5, 4)]
    public void Every_zone_has_a_copy_before_one_has_two(int n, int zones)
    {
        var members = Members(2 * zones).Select((member, at) => member with { Zone = $"z{at / 2}" }).ToList();
        var uneven = Enumerable.Repeat<ImmutableArray<Disk>>([.. members.Take(n).Select(member => member.Disk)], 64);

        foreach (var present in new[] { _empty, uneven })
        {
            Assert.All(
                new Planner(members, n, "t").Plan(present),
                holders =>
                    Assert.Equal((n, zones), (holders.Length, holders.DistinctBy(disk => (disk.Id - 1) / 2).Count()))
            );
        }
    }

    [Fact]
    public void Tables_of_one_partition_spread_over_all_members_and_to_a_new_one()
    {
        var tables = Enumerable.Range(0, 60).Select(at => $"t{at}").ToList();

        var before = tables.ConvertAll(table => new Planner(Members(5), 3, table).Plan(_empty[..1]));
        var after = tables.Select((table, at) => new Planner(Members(6), 3, table).Plan(before[at])).ToList();

        Assert.Equal(5, Held([.. before.SelectMany(plan => plan)]).Count(member => member.Value is > 24 and < 48));
        Assert.Equal(6, Held([.. after.SelectMany(plan => plan)]).Count(member => member.Value is > 18 and < 42));
        Assert.All(
            after.Zip(before).SelectMany(pair => pair.First[0].Except(pair.Second[0])),
            disk => Assert.Equal("n5", disk.Node)
        );
    }

    [Fact]
    public void A_layout_is_written_as_it_always_was()
    {
        var (one, two) = (new Disk("a", 1), new Disk("b", 2));
        var layout = new TableLayout(5, [new PartitionLayout(5, [one], [two]), new PartitionLayout(2, [two], [])]);
        const string bytes =
            "01050000000000000000"
            + "02"
            + "01610100000000000000"
            + "01620200000000000000"
            + "02"
            + "0001000101"
            + "03010100";

        Assert.Equal(bytes, Convert.ToHexString(layout.Encode()));
        Assert.Equal(bytes, Convert.ToHexString(TableLayout.Read(Convert.FromHexString(bytes)).Encode()));
        Assert.Throws<InvalidDataException>(() => TableLayout.Read(Convert.FromHexString(bytes[..^4])));
    }

    private static string Names(ImmutableArray<Disk> holders) => string.Join(',', holders.Select(disk => disk.Node));

    private static Dictionary<string, int> Held(ImmutableArray<Disk>[] plan) =>
        plan.SelectMany(holders => holders).CountBy(disk => disk.Node).ToDictionary();

    private static List<Candidate> Members(int count) =>
        [.. Enumerable.Range(0, count).Select(at => new Candidate(new Disk($"n{at}", (ulong)at + 1), $"n{at}", 100))];
}
