using System.Collections;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The immutable items of a set or a map, sorted by their texts. They lie in one array as they are stored, so a run of
/// unchanged items is compared or copied at once, and needs no object for each item. An <c>Item</c> is a view of those
/// bytes: a text (the JSON of an element, or of a member's name), followed by the writes that added it.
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

    /// <summary>The length of the stored items, in bytes.</summary>
    public int Length => _bytes.Length;

    public Item this[int index] => new(_bytes, _starts[index], _starts[index + 1] - _starts[index]);

    /// <summary>Reads a count and so many items, which are copied.</summary>
    /// <exception cref="ExpectationException">The bytes are damaged.</exception>
    public static ItemList Read(ref SpanReader reader)
    {
        var count = reader.U32("item count");
        // Look at the remaining bytes through a copy of the reader, so that the reader itself does not advance.
        var ahead = reader;
        var rest = ahead.Rest();
        // A damaged count must not allocate a huge array.
        reader.Require(count <= rest.Length / Item.MinLength, "items are truncated");
        var starts = new int[count + 1];
        var first = reader.Offset;
        ReadOnlySpan<byte> previous = default;
        for (var index = 0; index < count; index++)
        {
            var text = Item.Validate(ref reader);
            reader.Require(index == 0 || Item.Compare(previous, text) < 0, "items are out of order");
            starts[index + 1] = reader.Offset - first;
            previous = text;
        }

        return new ItemList(rest[..starts[^1]].ToArray(), starts);
    }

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
        var index = 0;
        var otherIndex = 0;
        while (true)
        {
            var equal = CountEqual(index, other, otherIndex);
            index += equal;
            otherIndex += equal;
            if (index == Count && otherIndex == other.Count)
            {
                yield break;
            }

            // Negative if the next item is only in this list, positive if only in the other, and 0 if in both.
            var order = CompareNext(index, other, otherIndex);
            Item? ownItem = order <= 0 ? this[index++] : null;
            Item? otherItem = order >= 0 ? other[otherIndex++] : null;
            yield return (ownItem, otherItem);
        }
    }

    /// <summary>The items that both lists have, with the same writes.</summary>
    public ItemList Intersect(ItemList other)
    {
        // A change without writes removes its item.
        var removals = Except(other).Select(static item => Item.Of(item.Text, Item.NoWrites));
        return With(removals);
    }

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
        sorted.Sort(static (left, right) => Item.Compare(left.Utf8Text, right.Utf8Text));
        var runs = new List<Run>();
        var next = 0;
        foreach (var change in sorted)
        {
            var (position, isThere) = Search(change.Utf8Text, from: next);
            runs.Add(new Run(this, next, position));
            if (change.HasWrites)
            {
                var singleItem = new ItemList(change.Bytes.ToArray(), [0, change.Bytes.Length]);
                runs.Add(new Run(singleItem, Start: 0, End: 1));
            }

            next = isThere ? position + 1 : position;
        }

        runs.Add(new Run(this, next, Count));
        return Concat(runs);
    }

    public IEnumerator<Item> GetEnumerator()
    {
        for (var index = 0; index < Count; index++)
        {
            yield return this[index];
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
            // The items of the run all move by the same distance.
            var shift = starts[count] - run.List._starts[run.Start];
            for (var index = run.Start; index < run.End; index++)
            {
                starts[++count] = run.List._starts[index + 1] + shift;
            }
        }

        return new ItemList(bytes, starts);
    }

    // Orders the next items of two lists by their texts. A list that has ended sorts last.
    private int CompareNext(int index, ItemList other, int otherIndex)
    {
        if (index == Count)
        {
            return 1;
        }

        return otherIndex == other.Count ? -1 : Item.Compare(this[index].Utf8Text, other[otherIndex].Utf8Text);
    }

    // How many items are the same in both lists, from these positions on. An item's bytes include its lengths, so
    // equal bytes divide into the same items.
    private int CountEqual(int index, ItemList other, int otherIndex)
    {
        var length = _bytes.AsSpan(_starts[index]).CommonPrefixLength(other._bytes.AsSpan(other._starts[otherIndex]));
        // If the equal bytes end inside an item, the search returns the complement of the position after that item.
        var found = Array.BinarySearch(_starts, _starts[index] + length);
        var firstDifferent = found >= 0 ? found : ~found - 1;
        return firstDifferent - index;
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

            if (order < 0)
            {
                from = middle + 1;
            }
            else
            {
                end = middle;
            }
        }

        return (from, false);
    }

    /// <summary>The items of a list from the position <c>Start</c> to that before <c>End</c>.</summary>
    private readonly record struct Run(ItemList List, int Start, int End)
    {
        public ReadOnlySpan<byte> Bytes => List._bytes.AsSpan(List._starts[Start]..List._starts[End]);
    }
}
