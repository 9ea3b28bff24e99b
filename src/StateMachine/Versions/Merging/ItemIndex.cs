using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>An element of a set, or a member of a map.</summary>
/// <param name="Text">The element, or the member's name, as JSON.</param>
/// <param name="Writes">
/// The concurrent writes that added it, each with the member's value, which is empty for an element.
/// </param>
internal sealed record Item(string Text, ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> Writes);

/// <summary>
/// A mutable view of the items of a set or a map column. They are keyed by their <see cref="JsonIdentity"/>, a
/// canonical text, so that different spellings of one JSON value are one item.
/// </summary>
internal sealed class ItemIndex
{
    private static readonly ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> _none = ImmutableSortedDictionary<
        Stamp,
        ReadOnlyMemory<byte>
    >.Empty;

    private readonly Dictionary<string, Item> _items = new(StringComparer.Ordinal);
    private readonly bool _isMap;

    /// <summary>Copies the items of a column.</summary>
    public ItemIndex(MergedColumn.Collection column)
    {
        _isMap = column.IsMap;
        foreach (var (text, writes) in column.Items)
        {
            // A row in the form of version 0.2.0 may have one item in two spellings, such as 1.0 and 1. Their writes
            // are united.
            var identity = JsonIdentity.Of(text);
            _items[identity] = Find(identity) is { } known
                ? known with
                {
                    Writes = known.Writes.SetItems(writes),
                }
                : new Item(text, writes);
        }
    }

    /// <summary>All items.</summary>
    public IReadOnlyDictionary<string, Item> All => _items;

    /// <summary>
    /// Lists the elements of an array, or the members of an object. <c>Identity</c> is the canonical text of the
    /// element or of the member's name, and <c>Text</c> is the spelling to store. <c>Value</c> is the member's value,
    /// and is empty for an element.
    /// </summary>
    public static IEnumerable<(string Identity, string Text, ReadOnlyMemory<byte> Value)> ItemsOf(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array
            ? value
                .EnumerateArray()
                .Select(static one => (JsonIdentity.Of(one), one.GetRawText(), ReadOnlyMemory<byte>.Empty))
            : value
                .EnumerateObject()
                .Select(static one => (Name: JsonIdentity.Quote(one.Name), one.Value))
                .Select(static one =>
                    (one.Name, one.Name, (ReadOnlyMemory<byte>)JsonIdentity.BytesOf(one.Value).ToArray())
                );

    /// <summary>An item; null when it is not there.</summary>
    public Item? Find(string identity) => _items.GetValueOrDefault(identity);

    /// <summary>
    /// Adds a write to those that the item already has. If they spell the item differently, all replicas keep the
    /// lowest text.
    /// </summary>
    public void Add(string identity, string text, in Stamp stamp, ReadOnlyMemory<byte> memberValue)
    {
        var known = Find(identity) ?? new Item(text, _none);
        _items[identity] = new Item(
            string.CompareOrdinal(known.Text, text) < 0 ? known.Text : text,
            known.Writes.SetItem(stamp, memberValue)
        );
    }

    /// <summary>Adds an item with a single write, which replaces all that it had.</summary>
    public void Set(string identity, string text, in Stamp stamp, ReadOnlyMemory<byte> memberValue) =>
        _items[identity] = new Item(Find(identity)?.Text ?? text, _none.SetItem(stamp, memberValue));

    /// <summary>Removes those writes of an item that <paramref name="seen"/> covers; all of them for null.</summary>
    public void Remove(string identity, VersionVector? seen = null)
    {
        // Remove the item, and put it back if it has writes that the remover had not seen.
        if (
            _items.Remove(identity, out var item)
            && seen is not null
            && item.Writes.RemoveRange(item.Writes.Keys.Where(stamp => seen.Has(stamp))) is { IsEmpty: false } left
        )
        {
            _items[identity] = item with { Writes = left };
        }
    }

    /// <summary>The column with these items.</summary>
    public MergedColumn.Collection ToColumn() =>
        new(
            _isMap,
            _items.Values.ToImmutableSortedDictionary(
                static item => item.Text,
                static item => item.Writes,
                StringComparer.Ordinal
            )
        );
}
