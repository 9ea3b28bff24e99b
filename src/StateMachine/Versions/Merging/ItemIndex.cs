using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>Names an element of a set, or a member of a map.</summary>
/// <param name="Identity">The canonical text of the element, or of the member's name.</param>
/// <param name="Text">One spelling of it, as JSON.</param>
internal readonly record struct ItemName(string Identity, string Text)
{
    public static ItemName Of(string text) => new(JsonIdentity.Of(text), text);

    public static ItemName OfElement(JsonElement element) => new(JsonIdentity.Of(element), element.GetRawText());

    public static ItemName OfMember(JsonProperty member) => Of(JsonIdentity.Quote(member.Name));
}

/// <summary>An item that is decoded, so that it can be changed.</summary>
/// <param name="Text">The element, or the member's name, as JSON.</param>
/// <param name="Writes">
/// The concurrent writes that added it, each with the member's value, which is empty for an element.
/// </param>
internal sealed record OpenItem(string Text, ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> Writes);

/// <summary>
/// A mutable view of the items (elements or members) of a set or a map column, which a write or a merge of the row
/// edits. They are keyed by their <see cref="JsonIdentity"/>, a canonical text, so that different spellings of one JSON
/// value, such as 1 and 1.0, are one item.
/// </summary>
/// <remarks>
/// A large set has many items, of which a write changes few, and decoding an item is slow. So each item is in one of
/// two states. A stored item is still encoded, and is found by a hash of its identity. It is opened (decoded) when a
/// caller names an item with that hash. All changes are made to open items, and <see cref="ToColumn"/> applies them to
/// the stored list.
/// <para>
/// For example, a put changes the set [a, b, c] to [a, b, d]. <see cref="ChangedItemsOf"/> returns only d, and notes
/// the positions of a and b as unchanged. <see cref="NamesExcept"/> skips those positions, so the caller finds that c
/// was left out, and removes it. Neither a nor b is ever decoded.
/// </para>
/// </remarks>
internal sealed class ItemIndex
{
    // The column as it was at the start. A position is an index into its items.
    private readonly MergedColumn.Collection _stored;

    // For each hash, the position of the first stored item that has it.
    private readonly Dictionary<ulong, int> _positionByHash;

    // The stored items that were opened. One that is listed here and is not in _open has been removed.
    private readonly HashSet<int> _openedPositions = [];

    // The opened and the added items, by their identities.
    private readonly Dictionary<string, OpenItem> _open = new(StringComparer.Ordinal);

    public ItemIndex(MergedColumn.Collection column)
    {
        _stored = column;
        _positionByHash = new Dictionary<ulong, int>(column.Items.Count);
        for (var position = 0; position < column.Items.Count; position++)
        {
            var hash = JsonIdentity.HashOf(column.Items[position].Utf8Text);
            if (!_positionByHash.TryAdd(hash, position))
            {
                // The hash can't tell these two items apart, so both are opened now.
                Open(_positionByHash[hash]);
                Open(position);
            }
        }

        // Two spellings of one item have the same identity, so their two positions have become one open item.
        HasUnitedSpellings = _open.Count < _openedPositions.Count;
    }

    /// <summary>
    /// Whether the column had one item in two spellings, such as 1.0 and 1, as a row without branches may.
    /// Their writes are united.
    /// </summary>
    public bool HasUnitedSpellings { get; }

    /// <summary>
    /// Lists the elements of an array, or the members of an object. <c>Value</c> is the member's value, and is empty
    /// for an element.
    /// </summary>
    public static IEnumerable<(ItemName Name, ReadOnlyMemory<byte> Value)> ItemsOf(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array
            ? value.EnumerateArray().Select(ItemOf)
            : value.EnumerateObject().Select(ItemOf);

    /// <summary>
    /// Like <see cref="ItemsOf"/>, without those that are stored with exactly these bytes and have not been opened.
    /// </summary>
    /// <param name="value">An array or an object.</param>
    /// <param name="unchanged">Receives the positions of the skipped items, while the result is enumerated.</param>
    public IEnumerable<(ItemName Name, ReadOnlyMemory<byte> Value)> ChangedItemsOf(
        JsonElement value,
        HashSet<int> unchanged
    ) =>
        value.ValueKind == JsonValueKind.Array
            ? value
                .EnumerateArray()
                .Where(element => !IsUnchanged(JsonIdentity.BytesOf(element), memberValue: [], unchanged))
                .Select(ItemOf)
            : value
                .EnumerateObject()
                .Where(member => !IsUnchanged(QuotedNameOf(member), JsonIdentity.BytesOf(member.Value), unchanged))
                .Select(ItemOf);

    /// <summary>The names of all items, which are opened for that.</summary>
    public List<ItemName> AllNames() => NamesExcept([]);

    /// <summary>The names of all items, except for the stored ones at these positions, which are not opened.</summary>
    public List<ItemName> NamesExcept(HashSet<int> positions)
    {
        // Only an open item has its identity, so the result is taken from _open. That may also have items at the
        // excluded positions, which an earlier call has opened.
        var excludedButOpen = _openedPositions
            .Where(positions.Contains)
            .Select(position => JsonIdentity.Of(_stored.Items[position].Text))
            .ToHashSet(StringComparer.Ordinal);
        OpenAllExcept(positions);
        return
        [
            .. _open
                .Where(item => !excludedButOpen.Contains(item.Key))
                .Select(static item => new ItemName(item.Key, item.Value.Text)),
        ];
    }

    /// <summary>An item; null when it is not there.</summary>
    public OpenItem? Find(ItemName name)
    {
        // Once all items are open, the hash need not be computed.
        var areAllOpen = _openedPositions.Count == _stored.Items.Count;
        if (
            !areAllOpen
            && _positionByHash.TryGetValue(JsonIdentity.HashOf(Encoding.UTF8.GetBytes(name.Text)), out var position)
        )
        {
            Open(position);
        }

        return _open.GetValueOrDefault(name.Identity);
    }

    /// <summary>
    /// For a join of branches: adds a write to those that the item already has. If they spell the item differently,
    /// the lowest text stays, so that the order of the calls does not matter.
    /// </summary>
    public void Add(ItemName name, in Stamp stamp, ReadOnlyMemory<byte> memberValue)
    {
        var existing = Find(name) ?? new OpenItem(name.Text, Item.NoWrites);
        _open[name.Identity] = new OpenItem(
            string.CompareOrdinal(existing.Text, name.Text) < 0 ? existing.Text : name.Text,
            existing.Writes.SetItem(stamp, memberValue)
        );
    }

    /// <summary>For a new write: replaces all writes of an item, or adds it. A stored item keeps its text.</summary>
    public void Set(ItemName name, in Stamp stamp, ReadOnlyMemory<byte> memberValue) =>
        _open[name.Identity] = new OpenItem(Find(name)?.Text ?? name.Text, Item.NoWrites.SetItem(stamp, memberValue));

    /// <summary>Removes an item, unless it was added again by a write that the remover had not seen.</summary>
    /// <param name="seen">The version vector of the writes that the remover had seen; null for all writes.</param>
    public void Remove(ItemName name, VersionVector? seen = null)
    {
        var item = Find(name);
        if (item is not null && seen is not null)
        {
            var unseenWrites = item.Writes.RemoveRange(item.Writes.Keys.Where(stamp => seen.Has(stamp)));
            if (!unseenWrites.IsEmpty)
            {
                _open[name.Identity] = item with { Writes = unseenWrites };
                return;
            }
        }

        _open.Remove(name.Identity);
    }

    /// <summary>The column with these items.</summary>
    public MergedColumn.Collection ToColumn()
    {
        var changes = _open.Values.ToDictionary(
            static item => item.Text,
            static item => item.Writes,
            StringComparer.Ordinal
        );
        foreach (var position in _openedPositions)
        {
            // A stored text that no open item has was removed, or has another spelling now. ItemList.With removes
            // an item that is given without writes.
            changes.TryAdd(_stored.Items[position].Text, Item.NoWrites);
        }

        return _stored with
        {
            Items = _stored.Items.With(changes.Select(static item => Item.Of(item.Key, item.Value))),
        };
    }

    private static (ItemName Name, ReadOnlyMemory<byte> Value) ItemOf(JsonElement element) =>
        (ItemName.OfElement(element), default);

    private static (ItemName Name, ReadOnlyMemory<byte> Value) ItemOf(JsonProperty member) =>
        (ItemName.OfMember(member), JsonIdentity.BytesOf(member.Value).ToArray());

    private static byte[] QuotedNameOf(JsonProperty member) =>
        [(byte)'"', .. JsonMarshal.GetRawUtf8PropertyName(member), (byte)'"'];

    // Whether an unopened item has exactly this text and value. If so, its position is added to "unchanged".
    private bool IsUnchanged(ReadOnlySpan<byte> text, ReadOnlySpan<byte> memberValue, HashSet<int> unchanged)
    {
        var isUnchanged =
            _positionByHash.TryGetValue(JsonIdentity.HashOf(text), out var position)
            && !_openedPositions.Contains(position)
            && _stored.Items[position].Utf8Text.SequenceEqual(text)
            && _stored.Items[position].LastWrite.Value.Span.SequenceEqual(memberValue);
        if (isUnchanged)
        {
            unchanged.Add(position);
        }

        return isUnchanged;
    }

    private void OpenAllExcept(HashSet<int> positions)
    {
        for (var position = 0; position < _stored.Items.Count; position++)
        {
            if (!positions.Contains(position))
            {
                Open(position);
            }
        }
    }

    // Decodes a stored item into _open, once. If another spelling of it is open already, their writes are united.
    private void Open(int position)
    {
        if (!_openedPositions.Add(position))
        {
            return;
        }

        var item = _stored.Items[position];
        var name = ItemName.Of(item.Text);
        var existing = _open.GetValueOrDefault(name.Identity) ?? new OpenItem(name.Text, Item.NoWrites);
        _open[name.Identity] = existing with { Writes = existing.Writes.SetItems(item.Writes) };
    }
}
