using System.Text;
using CsCheck;
using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Joined and split updates have the right clocks. tests/Editors checks their content with Yjs.</summary>
public sealed class UpdateMergeTests
{
    private static readonly byte[] _noRemovals = UpdateBuilder.Encode(new ClockSet([]));

    [Fact]
    public void Join_has_each_clock_once_that_is_not_known()
    {
        var golden = UpdateOutlineTests.GoldenUpdates();
        Gen.Select(Gen.Int[0, golden.Length - 1].List[0, 8], Gen.Int[0, 40], Gen.Int[1, 9])
            .Seeded()
            .Sample(
                (chosen, start, length) =>
                {
                    var updates = chosen.ConvertAll(at => golden[at]);
                    var all = UpdateOutline.Union(updates.ConvertAll(update => UpdateOutline.Read(update)!));
                    var clients = all.Items.Ranges.ToArray().Select(range => range.Client);
                    var known = new ClockSet([
                        .. clients.Select(client => new ClockRange(client, start, start + length)),
                    ]);

                    var joined = UpdateOutline.Read(
                        UpdateMerge.Join(updates, known).Build(UpdateBuilder.Encode(all.Removals))
                    );

                    Assert.NotNull(joined);
                    Assert.Equal(Clocks(all.Items).Except(Clocks(known)), Clocks(joined.Items));
                    Assert.Equal(Clocks(all.Removals), Clocks(joined.Removals));
                },
                iter: 500
            );
    }

    [Fact]
    public void Split_of_a_long_text_damages_no_character()
    {
        var text = "a" + string.Concat(Enumerable.Repeat("😀", 1_000_001));
        var update = new WireWriter()
            .Number(1)
            .Number(1)
            .Number(1)
            .Number(0)
            .Number(4)
            .Number(1)
            .Bytes("t"u8)
            .Bytes(Encoding.UTF8.GetBytes(text))
            .Raw(_noRemovals)
            .Written.ToArray();
        var state = new DocumentUpdate(update, UpdateOutline.Read(update)!);

        var parts = UpdateMerge.Split(state, state.Outline.Items);

        Assert.NotNull(parts);
        Assert.Equal(2, parts.Count);
        Assert.Equal(1_000_001, parts.Sum(part => part.Bytes.AsSpan().Count("😀"u8)));
    }

    [Fact]
    public void Split_puts_all_that_is_new_into_the_first_part()
    {
        var update = Updates.Of([new(1, 0, 4_000_000), new(2, 0, 5)], new ClockRange(1, 7, 9));
        var state = new DocumentUpdate(update, UpdateOutline.Read(update)!);

        var parts = UpdateMerge.Split(state, new ClockSet([new(1, 0, 3_999_000)]))!;

        Assert.Equal([new(1, 3_999_000, 4_000_000), new(2, 0, 5)], parts[0].Outline.Items.Ranges.ToArray());
        Assert.True(parts[0].Outline.Removals.Covers(state.Outline.Removals));
        Assert.True(UpdateOutline.Union(parts.ConvertAll(part => part.Outline)).Covers(state.Outline));
    }

    [Fact]
    public void Split_of_long_news_puts_first_clocks_and_removals_last()
    {
        var update = Updates.Of([new(1, 0, 4_000_000), new(2, 0, 4_000_000)], new ClockRange(1, 7, 9));
        var state = new DocumentUpdate(update, UpdateOutline.Read(update)!);
        var firstNew = new ClockSet([new(1, 10, 11), new(2, 0, 1)]);

        var parts = UpdateMerge.Split(state, new ClockSet([new(1, 0, 10)]))!.ConvertAll(part => part.Outline);

        Assert.True(UpdateOutline.Union(parts).Covers(state.Outline));
        Assert.Equal([new(1, 0, 10)], parts[^1].Items.Ranges.ToArray());
        Assert.True(parts[^2].Covers(new UpdateOutline(firstNew, state.Outline.Removals)));
        Assert.All(parts[..^2], part => Assert.True(part.Removals.Ranges.IsEmpty));
    }

    private static List<(long Client, long Clock)> Clocks(ClockSet set) =>
        [
            .. set
                .Ranges.ToArray()
                .SelectMany(range =>
                    Enumerable.Range(0, (int)(range.End - range.Start)).Select(at => (range.Client, range.Start + at))
                ),
        ];
}
