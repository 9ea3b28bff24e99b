using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine.Sites;

/// <summary>A delta rebuilds its record exactly, or not at all.</summary>
public sealed class RecordDeltaTests
{
    private static readonly Dictionary<string, ColumnForm> _forms = new() { ["s"] = new(ColumnRule.Set) };
    private static readonly MergedRow _large = Add(MergedRow.None, time: 2, origin: 1, [.. Enumerable.Range(0, 500)]);

    [Fact]
    public void Steps_rebuild_any_bytes() =>
        Gen
            .Int.Seeded()
            .Sample(seed =>
            {
                // Few different bytes make many blocks equal.
                var random = new Random(seed);
                var source = random.GetItems<byte>(random.Next(2) == 0 ? [0] : [0, 1, 2], random.Next(2000));
                var target = source.ToList();
                for (var edits = random.Next(6); edits > 0; edits--)
                {
                    var at = random.Next(target.Count + 1);
                    target.RemoveRange(at, random.Next(Math.Min(100, target.Count - at) + 1));
                    target.InsertRange(at, random.GetItems<byte>([1, 9], random.Next(100)));
                }

                var writer = new ByteWriter();
                Assert.True(ByteDelta.TryWrite(writer, source, target.ToArray(), maxLength: 10_000));
                Assert.Equal(target.ToArray(), ByteDelta.Apply(source, writer.End(), target.Count));
            });

    [Fact]
    public void Delta_has_the_bytes_of_its_golden_file()
    {
        var record = RecordOf(Add(_large, time: 3, origin: 1, 777));

        Golden.Matches("record-delta", RecordDelta.Encode(record, RecordOf(_large)));
        Assert.Equal(record, new RecordDelta(Golden.Read("record-delta")).TryApplyTo(RecordOf(_large)));
    }

    [Fact]
    public void Base_is_found_beside_a_concurrent_branch()
    {
        var first = Add(_large, time: 3, origin: 1, 777);
        var concurrent = Add(_large, time: 4, origin: 2, 888);
        var record = RecordOf(Add(first, time: 5, origin: 1, 999));

        var delta = new RecordDelta(RecordDelta.Encode(record, RecordOf(first)));

        Assert.Equal(record, delta.TryApplyTo(RecordOf(concurrent.Merge(first))));
        Assert.Null(delta.TryApplyTo(RecordOf(concurrent)));
    }

    [Fact]
    public void Merges_of_two_sites_are_the_same_record_whoever_sent_them()
    {
        var first = Add(_large, time: 3, origin: 1, 777);
        var concurrent = Add(_large, time: 4, origin: 2, 888);
        var stored = new SharedRecord(Bytes("k"), RowVersions.Of(first.Merge(concurrent))) { Sender = 2 }.ToArray();

        Assert.True(SharedRecord.AreSame(stored, RecordOf(concurrent.Merge(first))));
        Assert.False(SharedRecord.AreSame(stored, RecordOf(concurrent)));
    }

    [Fact]
    public void Small_or_rewritten_row_has_no_delta()
    {
        var small = Add(MergedRow.None, time: 2, origin: 1, 1);
        var rewritten = Add(MergedRow.None, time: 3, origin: 2, [.. Enumerable.Range(1000, 500)]);

        Assert.Null(RecordDelta.Encode(RecordOf(Add(small, time: 3, origin: 1, 2)), RecordOf(small)));
        Assert.Null(RecordDelta.Encode(RecordOf(rewritten), RecordOf(_large)));
    }

    [Fact]
    public void Damaged_delta_never_gives_another_record()
    {
        var record = RecordOf(Add(_large, time: 3, origin: 1, 777));
        var previous = RecordOf(_large);
        var delta = RecordDelta.Encode(record, previous)!;
        for (var at = 0; at < delta.Length; at++)
        {
            byte[] damaged = [.. delta];
            damaged[at] ^= 0x81;
            byte[]? rebuilt = null;

            var thrown = Record.Exception(() => rebuilt = new RecordDelta(damaged).TryApplyTo(previous));

            Assert.True(thrown is null or ExpectationException, $"byte {at}: {thrown}");
            Assert.Equal(record, rebuilt ?? record);
        }
    }

    private static MergedRow Add(MergedRow row, long time, ulong origin, params int[] elements)
    {
        var edit = new MergedEdit(row, Stamp.At(time, origin), _forms);
        Array.ForEach(elements, element => edit.AddElement("s", Bytes($"{element}")));
        return edit.End(head: default, mayBranch: true);
    }

    private static byte[] RecordOf(MergedRow row) => new SharedRecord(Bytes("k"), RowVersions.Of(row)).ToArray();
}
