using System.Text.Json;
using CsCheck;
using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>The node finds the same clocks in an update as Yjs does, and survives any bytes.</summary>
public sealed class UpdateOutlineTests
{
    private static readonly Gen<List<ClockRange>> _ranges = Gen.Select(
        Gen.Long[1, 3],
        Gen.Long[0, 60],
        Gen.Long[1, 5],
        (client, at, n) => new ClockRange(client, at, at + n)
    ).List[0, 25];

    [Theory]
    [InlineData("yjs13")]
    [InlineData("yjs14")]
    public void Golden_updates_have_the_clocks_that_Yjs_finds(string version)
    {
        Assert.NotEmpty(Golden(version));
        Assert.All(
            Golden(version),
            golden =>
            {
                var outline = UpdateOutline.Read(golden.GetProperty("update").GetBytesFromBase64());

                Assert.NotNull(outline);
                Assert.Equal(Clocks(RangesIn(golden, "items")), Clocks(outline.Items.Ranges.ToArray()));
                Assert.Equal(Clocks(RangesIn(golden, "removals")), Clocks(outline.Removals.Ranges.ToArray()));
            }
        );
    }

    [Fact]
    public void Update_that_is_cut_short_or_goes_on_is_damaged()
    {
        foreach (var update in GoldenUpdates())
        {
            Assert.Null(UpdateOutline.Read([.. update, 0]));
            Assert.All(
                Enumerable.Range(0, update.Length),
                end => Assert.Null(UpdateOutline.Read(update.AsSpan(0, end)))
            );
        }
    }

    [Theory]
    [InlineData("an empty text", "0101010004010174" + "00" + "00")]
    [InlineData("no UTF-8", "0101010004010174" + "01ff" + "00")]
    [InlineData("an embed that is no JSON", "0101010005010174" + "017b" + "00")]
    [InlineData("an unknown type", "0101010007010174" + "07" + "00")]
    [InlineData("an unknown content", "010101000b010174" + "01" + "00")]
    [InlineData("an item behind itself", "01010100840100" + "0178" + "00")]
    [InlineData("a client twice", "02" + "0101000001" + "0101050001" + "00")]
    [InlineData("an empty removal", "000101010000")]
    [InlineData("a clock beyond 53 bits", "00010101ffffffffffffff0f01")]
    [InlineData("more clients than bytes", "ffffffffffffff0f")]
    public void Update_that_Yjs_cannot_apply_is_damaged(string what, string hex) =>
        Assert.True(UpdateOutline.Read(Convert.FromHexString(hex)) is null, what);

    [Fact]
    public void Values_nested_without_end_are_damaged()
    {
        var lists = Enumerable.Repeat<byte[]>([117, 1], 200_000).SelectMany(list => list);

        Assert.Null(UpdateOutline.Read([1, 1, 1, 0, 8, 1, 1, (byte)'l', 1, .. lists, 126, 0]));
    }

    [Fact]
    public void Changed_bytes_give_damage_or_ordered_ranges()
    {
        var (sound, damaged) = (0, 0);
        var golden = GoldenUpdates();
        Gen.Select(Gen.Int[0, golden.Length - 1], Gen.Select(Gen.Int[0, 9999], Gen.Byte).List[1, 3])
            .Seeded()
            .Sample(
                (which, changes) =>
                {
                    var bytes = golden[which].ToArray();
                    changes.ForEach(change => bytes[change.Item1 % bytes.Length] = change.Item2);
                    Assert.NotNull(EditorMessage.Read(bytes));
                    if (UpdateOutline.Read(bytes) is not { } outline)
                    {
                        damaged++;
                        return;
                    }

                    sound++;
                    AssertOrdered(outline.Items);
                    AssertOrdered(outline.Removals);
                },
                iter: 10_000
            );

        Assert.InRange(sound, 1, damaged);
    }

    [Fact]
    public void Clock_sets_add_and_cover_as_sets_of_clocks_do() =>
        Gen.Select(_ranges, _ranges)
            .Seeded()
            .Sample(
                (some, others) =>
                {
                    var (set, other) = (new ClockSet([.. some]), new ClockSet([.. others]));
                    Assert.Equal(Clocks(some).IsSupersetOf(Clocks(others)), set.Covers(other));

                    set.Add(other);

                    AssertOrdered(set);
                    Assert.True(set.Covers(other));
                    Assert.Equal(Clocks([.. some, .. others]), Clocks(set.Ranges.ToArray()));
                },
                iter: 500
            );

    private static void AssertOrdered(ClockSet set)
    {
        var ranges = set.Ranges.ToArray();
        Assert.True(Array.TrueForAll(ranges, range => range.Start < range.End));
        Assert.True(
            ranges
                .Zip(ranges.Skip(1))
                .All(pair => (pair.First.Client, pair.First.End).CompareTo((pair.Second.Client, pair.Second.Start)) < 0)
        );
    }

    private static SortedSet<(long, long)> Clocks(IEnumerable<ClockRange> ranges) =>
        [
            .. ranges.SelectMany(range =>
                Enumerable.Range(0, (int)(range.End - range.Start)).Select(at => (range.Client, range.Start + at))
            ),
        ];

    private static IEnumerable<ClockRange> RangesIn(JsonElement golden, string name) =>
        golden
            .GetProperty(name)
            .EnumerateArray()
            .Select(range => new ClockRange(
                range[0].GetInt64(),
                range[1].GetInt64(),
                range[1].GetInt64() + range[2].GetInt64()
            ));

    internal static byte[][] GoldenUpdates() =>
        [
            .. Golden("yjs13")
                .Concat(Golden("yjs14"))
                .Select(golden => golden.GetProperty("update").GetBytesFromBase64()),
        ];

    private static List<JsonElement> Golden(string version) =>
        [
            .. File.ReadLines(
                    Path.Combine(Repository.Root, "tests/Node/Features/Documents/golden", $"{version}.ndjson")
                )
                .Select(line => JsonElement.Parse(line)),
        ];
}
