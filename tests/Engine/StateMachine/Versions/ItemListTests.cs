using System.Text;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine.Versions;

/// <summary>Sets and maps stay encoded, except for the items that a write or a merge changes.</summary>
public sealed class ItemListTests
{
    private static readonly Dictionary<string, ColumnForm> _forms = new() { ["s"] = new(ColumnRule.Set) };

    [Theory]
    [InlineData("\"é/\"", "\"\\u00e9\\/\"")]
    [InlineData("150", "1.50e2")]
    [InlineData("0", "-0.0")]
    [InlineData("""{"a":[1,"x"],"b":{}}""", """{ "b":{}, "\u0061":[1.0,"\u0078"] }""")]
    public void Other_spelling_of_an_element_is_no_change(string stored, string other)
    {
        var row = Put(MergedRow.None, $"[{stored},true]", time: 2);

        Assert.Equal(row.Json(), Put(row, $"[true,{other}]", time: 3).Json());
        Assert.Equal(row.Json(), Put(row, $"[{stored},true,{other}]", time: 3).Json());
    }

    [Fact]
    public void Two_spellings_from_the_older_form_are_united_in_a_join()
    {
        var rules = new Dictionary<string, ColumnRule> { ["s"] = ColumnRule.Set };
        var old = MergedRow.None.Write(Stamp.At(2, 1), Bytes("""{"s":[1,1.0,2]}"""), rules: rules);
        var one = new MergedEdit(old, Stamp.At(3, 1), _forms).End(head: default, mayBranch: true);
        var other = new MergedEdit(old, Stamp.At(3, 2), _forms).End(head: default, mayBranch: true);

        Assert.Equal("""{"s":[1,2]}""", Text(one.Merge(other).Json()));
    }

    [Fact]
    public void Items_are_stored_in_the_order_of_their_strings()
    {
        string[] texts = ["\"\uFF21\"", "\"\U0001F600\"", "\"\uE000\"", "\"\uD7FF\"", "\"a\"", "\"\"", "1", "10"];

        var row = Read(Encode(Put(MergedRow.None, $"[{string.Join(',', texts)}]", time: 2)));

        Assert.Equal(
            $$"""{"s":[{{string.Join(',', texts.Order(StringComparer.Ordinal))}}]}""",
            Encoding.UTF8.GetString(row.Json())
        );
    }

    [Fact]
    public void Record_with_items_out_of_order_is_damaged()
    {
        var record = Encode(Put(MergedRow.None, """["a","b"]""", time: 2));
        record[record.AsSpan().IndexOf("\"a\""u8) + 1] = (byte)'c';

        Assert.Null(ReplicaRecord.TryRead(record));
    }

    [Fact]
    public void Concurrent_adds_to_a_large_set_allocate_little_for_each_element()
    {
        const int Count = 20_000;
        var elements = string.Join(',', Enumerable.Range(0, Count).Select(static at => $"\"element-{at}\""));
        var record = Encode(Put(MergedRow.None, $"[{elements}]", time: 2));
        var other = Put(Read(record), $"[{elements},1]", time: 3, origin: 2);
        var before = GC.GetAllocatedBytesForCurrentThread();

        var merged = Put(Read(record), $"[{elements},2]", time: 3).Merge(other);

        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / Count, 1, 700);
        Assert.Equal(Count + 2, merged.ItemCount);
    }

    private static MergedRow Put(MergedRow row, string set, long time, ulong origin = 1)
    {
        var edit = new MergedEdit(row, Stamp.At(time, origin), _forms);
        edit.Put(Encoding.UTF8.GetBytes($$"""{"s":{{set}}}"""));
        return edit.End(head: default, mayBranch: true);
    }

    private static byte[] Encode(MergedRow row) => ReplicaRecord.Encode(RowVersions.Of(row));

    private static MergedRow Read(byte[] record) => ReplicaRecord.Read(record).Merged!;
}
