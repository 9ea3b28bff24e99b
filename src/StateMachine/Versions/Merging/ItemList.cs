using System.Collections;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The immutable items of a set or a map, sorted by their texts. They lie in one array as they are stored, so a run of
/// unchanged items is compared or copied at once, and needs no object for each item.
/// </summary>
internal sealed class ItemList : IReadOnlyList<Item>
{
    private readonly byte[] _bytes;

    // The offset of each item in the bytes, and then their end.
    private readonly int[] _starts;

    private ItemList(byte[] bytes, int[] starts)
    {
        _bytes = bytes;
        _starts = starts;
    }

    public static ItemList Empty { get; } = new([], [0]);

    public int Count => _starts.Length - 1;

    /// <summary>The length of the stored items.</summary>
    public int Length => _bytes.Length;

    public Item this[int index] => new(_bytes, _starts[index], _starts[index + 1] - _starts[index]);

    /// <summary>Reads a count and so many items, which are copied.</summary>
    /// <exception cref="InvariantException">The bytes are damaged.</exception>
    public static ItemList Read(ref SpanReader reader)
    {
        var count = reader.U32("item count");
        var ahead = reader;
        var rest = ahead.Rest();
        reader.Require(count <= rest.Length / Item.MinLength, "items are cut short");
        var starts = new int[count + 1];
        var first = reader.Offset;
        ReadOnlySpan<byte> previous = default;
        for (var at = 0; at < count; at++)
        {
            var text = Item.Validate(ref reader);
            reader.Require(at == 0 || Item.Compare(previous, text) < 0, "items are out of order");
            starts[at + 1] = reader.Offset - first;
            previous = text;
        }

        return new ItemList(rest[..starts[^1]].ToArray(), starts);
    }

    /// <summary>Advances the reader past a list.</summary>
    public static void Skip(ref SpanReader reader)
    {
        for (var left = reader.U32("item count"); left > 0; left--)
        {
            Item.Skip(ref reader);
        }
    }

    public void Write(ByteWriter writer)
    {
        writer.U32((uint)Count);
        writer.Bytes(_bytes);
    }

    /// <summary>
    /// The items that are not the same in both lists, paired by their texts and in their order. An item that only one
    /// list has is paired with null.
    /// </summary>
    public IEnumerable<(Item? Own, Item? Other)> Differences(ItemList other)
    {
        var at = 0;
        var otherAt = 0;
        while (true)
        {
            var equal = CountEqual(at, other, otherAt);
            at += equal;
            otherAt += equal;
            if (at == Count && otherAt == other.Count)
            {
                yield break;
            }

            var order = (at == Count, otherAt == other.Count) switch
            {
                (true, _) => 1,
                (_, true) => -1,
                _ => Item.Compare(this[at].Utf8Text, other[otherAt].Utf8Text),
            };
            yield return (order <= 0 ? this[at++] : null, order >= 0 ? other[otherAt++] : null);
        }
    }

    /// <summary>The items that both lists have, with the same writes.</summary>
    public ItemList Intersect(ItemList other) =>
        With(Except(other).Select(static item => Item.Of(item.Text, Item.NoWrites)));

    /// <summary>The items that the other list lacks, or has with other writes.</summary>
    public IEnumerable<Item> Except(ItemList other) =>
        Differences(other).Where(static pair => pair.Own is not null).Select(static pair => pair.Own!.Value);

    /// <summary>
    /// Returns a copy in which each of the changes replaces the item of its text. A change without writes removes it.
    /// </summary>
    /// <param name="changes">Items with different texts, in any order.</param>
    public ItemList With(IEnumerable<Item> changes)
    {
        var sorted = changes.ToList();
        if (sorted.Count == 0)
        {
            return this;
        }

        // The result consists of runs of this list's items, and of the changes between them.
        sorted.Sort(static (one, other) => Item.Compare(one.Utf8Text, other.Utf8Text));
        var runs = new List<Run>();
        var next = 0;
        foreach (var change in sorted)
        {
            var (position, isThere) = Search(change.Utf8Text, from: next);
            runs.Add(new Run(this, next, position));
            if (change.HasWrites)
            {
                runs.Add(new Run(new ItemList(change.Bytes.ToArray(), [0, change.Bytes.Length]), 0, 1));
            }

            next = isThere ? position + 1 : position;
        }

        runs.Add(new Run(this, next, Count));
        return Concat(runs);
    }

    public IEnumerator<Item> GetEnumerator()
    {
        for (var at = 0; at < Count; at++)
        {
            yield return this[at];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static ItemList Concat(List<Run> runs)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(runs.Sum(static run => run.Bytes.Length));
        var starts = new int[runs.Sum(static run => run.End - run.Start) + 1];
        var count = 0;
        foreach (var run in runs)
        {
            run.Bytes.CopyTo(bytes.AsSpan(starts[count]));
            var shift = starts[count] - run.List._starts[run.Start];
            for (var at = run.Start; at < run.End; at++)
            {
                starts[++count] = run.List._starts[at + 1] + shift;
            }
        }

        return new ItemList(bytes, starts);
    }

    // How many items are the same in both lists, from these positions on. An item's bytes include its lengths, so
    // equal bytes divide into the same items.
    private int CountEqual(int at, ItemList other, int otherAt)
    {
        var length = _bytes.AsSpan(_starts[at]).CommonPrefixLength(other._bytes.AsSpan(other._starts[otherAt]));
        var end = Array.BinarySearch(_starts, _starts[at] + length);
        return (end >= 0 ? end : ~end - 1) - at;
    }

    // The position of the item with this text, or else the position at which it belongs.
    private (int Position, bool IsThere) Search(ReadOnlySpan<byte> text, int from)
    {
        var end = Count;
        while (from < end)
        {
            var middle = from + ((end - from) / 2);
            var order = Item.Compare(this[middle].Utf8Text, text);
            if (order == 0)
            {
                return (middle, true);
            }

            (from, end) = order < 0 ? (middle + 1, end) : (from, middle);
        }

        return (from, false);
    }

    /// <summary>The items of a list from the position <c>Start</c> to that before <c>End</c>.</summary>
    private readonly record struct Run(ItemList List, int Start, int End)
    {
        public ReadOnlySpan<byte> Bytes => List._bytes.AsSpan(List._starts[Start]..List._starts[End]);
    }
}
