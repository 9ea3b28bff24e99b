using CsCheck;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.StateMachine.Versions;

/// <summary>
/// What participants know of a row comes to the same in whatever order, grouping and number of times they tell each
/// other. The rows are those that writers make, each of whom has kept all that it wrote before.
/// </summary>
public sealed class RowVersionsTests
{
    private const int Writers = 3;

    /// <summary>
    /// What writers did: one writes, having seen its own copy or nothing, or hears of another's copy.
    /// </summary>
    private static readonly Gen<Step[]> Steps = Gen.Select(
        Gen.Enum<Act>(),
        Gen.Int[0, Writers - 1],
        Gen.Int[0, Writers - 1],
        Gen.Int[0, 3],
        (act, who, other, clock) => new Step(act, who, other, clock)
    ).Array[1, 24];

    private enum Act
    {
        Replace,
        Add,
        Remove,
        Hear,
    }

    [Fact]
    public void The_order_of_merging_does_not_matter() =>
        Steps
            .Seeded()
            .Sample(static steps =>
            {
                var rows = Run(steps);
                Same(rows[0].Merge(rows[1]), rows[1].Merge(rows[0]));
            });

    [Fact]
    public void The_grouping_of_merging_does_not_matter() =>
        Steps
            .Seeded()
            .Sample(static steps =>
            {
                var rows = Run(steps);
                Same(rows[0].Merge(rows[1]).Merge(rows[2]), rows[0].Merge(rows[1].Merge(rows[2])));
            });

    [Fact]
    public void Merging_again_changes_nothing() =>
        Steps
            .Seeded()
            .Sample(static steps =>
            {
                var rows = Run(steps);
                var merged = rows[0].Merge(rows[1]);
                Same(merged, merged.Merge(merged));
                Same(merged, merged.Merge(rows[0]));
                Same(merged, merged.Merge(rows[1]));
            });

    [Fact]
    public void A_version_is_gone_only_when_a_writer_had_seen_it() =>
        Steps
            .Seeded()
            .Sample(static steps =>
            {
                var (all, replaced) = (new HashSet<Stamp>(), new HashSet<Stamp>());
                var rows = Run(steps, all, replaced);
                var left = rows.Aggregate(static (one, other) => one.Merge(other))
                    .Versions.Select(version => version.Stamp)
                    .ToHashSet();
                Assert.True(left.SetEquals(all.Except(replaced)));
            });

    [Fact]
    public void The_newest_version_comes_first_and_of_equal_stamps_all_choose_the_same()
    {
        var (one, other) = (
            new RowVersion(Stamp.At(5, 1), false, new byte[] { 1 }),
            new RowVersion(Stamp.At(5, 1), false, new byte[] { 2 })
        );
        var late = new RowVersion(Stamp.At(6, 1), false, default);
        Assert.Equal(late, RowVersions.Of(VersionVector.Empty, [one, late]).Newest);
        Assert.Equal(
            other,
            RowVersions.Of(VersionVector.Empty, [one]).Merge(RowVersions.Of(VersionVector.Empty, [other])).Newest
        );
        Assert.Equal(
            other,
            RowVersions.Of(VersionVector.Empty, [other]).Merge(RowVersions.Of(VersionVector.Empty, [one])).Newest
        );
        Assert.True(new RowVersion(Stamp.At(5, 1), true, default) > other);
    }

    private static RowVersions[] Run(Step[] steps, HashSet<Stamp>? all = null, HashSet<Stamp>? replaced = null)
    {
        var rows = Enumerable.Repeat(RowVersions.None, Writers).ToArray();
        foreach (var (act, who, other, clock) in steps)
        {
            if (act == Act.Hear)
            {
                rows[who] = rows[who].Merge(rows[other]);
                continue;
            }

            var row = rows[who];
            var last = row.Seen.Origins.Select(origin => origin.Number).DefaultIfEmpty().Max();
            var stamp = Stamp.At(Math.Max(clock, last + 1), (ulong)who + 1);
            var seen = act == Act.Add ? VersionVector.Empty : row.Seen;
            replaced?.UnionWith(
                row.Versions.Where(version => seen.Has(version.Stamp)).Select(version => version.Stamp)
            );
            rows[who] = row.Write(
                seen,
                act == Act.Remove ? null : new RowVersion(stamp, IsDelete: false, new[] { (byte)clock })
            );
            if (act != Act.Remove)
            {
                all?.Add(stamp);
            }
        }

        return rows;
    }

    private static void Same(RowVersions one, RowVersions other)
    {
        Assert.Equal(one.Seen, other.Seen);
        Assert.Equal(one.Versions, other.Versions);
    }

    private sealed record Step(Act Act, int Who, int Other, int Clock);
}
