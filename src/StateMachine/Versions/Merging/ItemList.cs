using System.Collections;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The immutable items of a set or a map, sorted by their texts. Reading, comparing or changing a list takes one pass
/// over it, and allocates nothing for an item that stays as it is.
/// </summary>
internal sealed class ItemList : IReadOnlyList<Item>
{
    private readonly List<Item> _items;

    private ItemList(List<Item> items) => _items = items;

    public static ItemList Empty { get; } = new([]);

    public int Count => _items.Count;

    public Item this[int index] => _items[index];

    /// <summary>Reads a count and so many items, which are copied.</summary>
    /// <exception cref="InvariantException">The bytes are damaged.</exception>
    public static ItemList Read(ref SpanReader reader)
    {
        // The first pass finds the end, and so proves the count before anything is allocated for it.
        var ahead = reader;
        Skip(ref ahead);
        var bytes = reader.Slice((uint)(ahead.Offset - reader.Offset), "items").ToArray();
        var copy = new SpanReader(bytes, "items of a merged row");
        var count = (int)copy.U32("item count");
        var items = new List<Item>(count);
        while (items.Count < count)
        {
            var item = Item.Read(ref copy, bytes);
            copy.Require(items.Count == 0 || Item.Compare(items[^1], item) < 0, "items are out of order");
            items.Add(item);
        }

        return new ItemList(items);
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
        foreach (var item in _items)
        {
            writer.Bytes(item.Bytes);
        }
    }

    /// <summary>
    /// The items that are not the same in both lists, paired by their texts and in their order. An item that only one
    /// list has is paired with null.
    /// </summary>
    public IEnumerable<(Item? Own, Item? Other)> Differences(ItemList other)
    {
        var at = 0;
        var otherAt = 0;
        while (at < Count || otherAt < other.Count)
        {
            if (at == Count)
            {
                yield return (null, other[otherAt++]);
            }
            else if (otherAt == other.Count)
            {
                yield return (this[at++], null);
            }
            else if (this[at].Bytes.SequenceEqual(other[otherAt].Bytes))
            {
                at++;
                otherAt++;
            }
            else
            {
                var order = Item.Compare(this[at], other[otherAt]);
                yield return (order <= 0 ? this[at++] : null, order >= 0 ? other[otherAt++] : null);
            }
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

        sorted.Sort(Item.Compare);
        var items = new List<Item>(Count + sorted.Count);
        var at = 0;
        foreach (var change in sorted)
        {
            for (; at < Count && Item.Compare(this[at], change) is <= 0 and var order; at++)
            {
                if (order < 0)
                {
                    items.Add(this[at]);
                }
            }

            if (change.HasWrites)
            {
                items.Add(change);
            }
        }

        items.AddRange(_items.Skip(at));
        return new ItemList(items);
    }

    public IEnumerator<Item> GetEnumerator() => _items.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
