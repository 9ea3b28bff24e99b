using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// Builds one write of a <see cref="MergedRow"/>, a row whose columns are merged between replicas. The caller applies a
/// put, or any number of patches and changes of sums and sets, and then calls <see cref="End"/>. Whatever the write
/// does not change keeps the stamps of its earlier writers, so concurrent changes of other columns or items survive.
/// </summary>
/// <remarks>
/// A column's "earlier value" is what rows from before the column was added show in it. Such rows do not store that
/// value. For example, a set is added with the earlier value <c>["new"]</c>. The first write that changes the set
/// stores "new" under a fixed stamp, the column's seed. All writers use the same seed, so when one of them removes
/// "new", a concurrent writer does not bring it back.
/// </remarks>
public sealed class MergedEdit
{
    /// <summary>The time of values that no writer chose, such as a default. Any write wins over it.</summary>
    private const long BeforeWrites = 1;

    private readonly MergedRow _row;
    private readonly IReadOnlyDictionary<string, ColumnForm> _forms;
    private readonly ImmutableSortedDictionary<string, MergedColumn>.Builder _columns;
    private readonly Dictionary<string, ItemIndex> _editedCollections = new(StringComparer.Ordinal);

    // The stamp that the caller gave.
    private readonly Stamp _originalStamp;

    // The stamp of the values that this write sets: the same time, with the id from WriterIdOf.
    private readonly Stamp _writerStamp;

    // The writes that this one builds on, and itself.
    private VersionVector _seen;

    /// <summary>Starts a write.</summary>
    /// <param name="row">The current row, without what has expired.</param>
    /// <param name="stamp">The write's stamp, later than all that the row has seen.</param>
    /// <param name="forms">The columns of its table; none for a table without a schema.</param>
    public MergedEdit(MergedRow row, in Stamp stamp, IReadOnlyDictionary<string, ColumnForm> forms)
    {
        _row = row;
        _originalStamp = stamp;
        _forms = forms;
        _seen = row.Exists ? row.SeenByWrites : row.Seen;
        _writerStamp = Stamp.At(stamp.Time, WriterIdOf(stamp.Origin));
        _seen = _seen.With(_writerStamp);
        _columns = (row.Exists ? row.Columns : MergedRow.None.Columns).ToBuilder();
        if (!row.Exists && !row.Seen.Origins.IsEmpty)
        {
            CancelRemovedValues();
        }
        else
        {
            ConvertReaddedColumns();
        }
    }

    /// <summary>
    /// Whether a put sets a sum to the given value. Otherwise it adds the difference from the current value.
    /// </summary>
    public bool AssignsSums { get; init; }

    /// <summary>Whether <see cref="Add"/> has given a sum more digits than a row shows.</summary>
    public bool HasOverflowed { get; private set; }

    /// <summary>Writes the complete row.</summary>
    /// <param name="json">The row, a JSON object.</param>
    /// <param name="read">
    /// What the client has read, so that only its changes are written; null to compare with the current row.
    /// </param>
    public void Put(ReadOnlyMemory<byte> json, ReadContext? read = null)
    {
        read = _row.Exists && read is { HasCells: true } ? read : null;
        var specified = new HashSet<string>(StringComparer.Ordinal);
        using var row = JsonIdentity.Parse(json);
        foreach (
            var member in row.RootElement.ValueKind == JsonValueKind.Object ? row.RootElement.EnumerateObject() : []
        )
        {
            specified.Add(member.Name);
            Set(member.Name, member.Value, read, isExplicit: false);
        }

        // Remove the columns that the put omits, but not those that were written after the client's read.
        foreach (var (name, column) in _columns.Where(column => !specified.Contains(column.Key)).ToList())
        {
            if (read is null || (column is MergedColumn.Latest latest && read.Seen.Has(latest.Stamp)))
            {
                _columns.Remove(name);
            }
        }
    }

    /// <summary>
    /// Creates a missing row from its defaults. They count once, however many writers create the row.
    /// </summary>
    /// <param name="json">The row, a JSON object.</param>
    public void CreateFromDefaults(ReadOnlyMemory<byte> json)
    {
        using var row = JsonIdentity.Parse(json);
        foreach (var member in row.RootElement.EnumerateObject())
        {
            var name = member.Name;
            var value = member.Value;
            var isFirstWrite = _row.Seen.Origins.IsEmpty;
            switch (RuleOf(name).For(value))
            {
                case ColumnRule.Sum:
                    _columns[name] = SumOf(name)
                        .WithDefaultBase(JsonIdentity.BytesOf(value))
                        .WithScaleOf(JsonIdentity.BytesOf(value), _writerStamp);
                    break;
                // In a row that never existed, the default gets the earliest time, so that any concurrent write beats
                // it.
                case ColumnRule.Newest when isFirstWrite:
                    _columns[name] = new MergedColumn.Latest(
                        Stamp.At(BeforeWrites, _writerStamp.Origin),
                        JsonIdentity.BytesOf(value).ToArray()
                    );
                    break;
                default:
                    Set(name, value, read: null, isExplicit: true);
                    break;
            }
        }
    }

    /// <summary>Merges JSON into the row (RFC 7396).</summary>
    /// <param name="json">The patch, a JSON object.</param>
    public void Patch(ReadOnlyMemory<byte> json)
    {
        using var patch = JsonIdentity.Parse(json);
        foreach (var member in patch.RootElement.EnumerateObject())
        {
            var name = member.Name;
            var value = member.Value;
            // A null removes a column only in a table without a schema.
            if (value.ValueKind == JsonValueKind.Null && _forms.Count == 0)
            {
                _columns.Remove(name);
            }
            else if (value.ValueKind != JsonValueKind.Object)
            {
                Set(name, value, read: null, isExplicit: true);
            }
            else if (RuleOf(name) == ColumnRule.Map)
            {
                PatchMembers(OpenCollection(name), value);
            }
            else
            {
                _columns[name] = new MergedColumn.Latest(_writerStamp, Patched(VisibleValue(name), value));
            }
        }
    }

    /// <summary>Adds to a sum.</summary>
    /// <returns>The new sum.</returns>
    public ReadOnlyMemory<byte> Add(string column, ReadOnlySpan<byte> amount)
    {
        var sum = SumOf(column).Plus(amount, _writerStamp);
        HasOverflowed |= !SumParts.IsWithinLimits(sum.Total());
        _columns[column] = sum;
        return sum.Format();
    }

    /// <summary>Adds an element to a set. It survives a concurrent removal.</summary>
    public void AddElement(string column, ReadOnlyMemory<byte> element) =>
        OpenCollection(column)
            .Set(JsonIdentity.Of(element), Encoding.UTF8.GetString(element.Span), _writerStamp, default);

    /// <summary>Removes an element from a set.</summary>
    public void RemoveElement(string column, ReadOnlyMemory<byte> element) =>
        OpenCollection(column).Remove(JsonIdentity.Of(element));

    /// <summary>
    /// Finishes the write, and returns the new row. It has a branch (the columns as this write left them) if all
    /// readers understand that, and otherwise the older form with one set of columns.
    /// </summary>
    /// <param name="head">The metadata to store with the columns.</param>
    /// <param name="mayBranch">Whether all readers of the row understand branches.</param>
    public MergedRow End(ReadOnlyMemory<byte> head, bool mayBranch)
    {
        foreach (var (name, items) in _editedCollections)
        {
            _columns[name] = items.ToColumn();
        }

        var seen = _row.Seen.With(_seen).With(_originalStamp);
        if (mayBranch || _row.IsBranched)
        {
            return MergedRow.Of(
                seen,
                _originalStamp,
                [new Branch(_writerStamp, head, _seen, _columns.ToImmutable())],
                _row.Sums
            );
        }

        // The older form does not store how many decimal places a sum shows.
        foreach (var (name, column) in _columns.Where(static column => column.Value is MergedColumn.Sum).ToList())
        {
            _columns[name] = ((MergedColumn.Sum)column).WithoutScale();
        }

        // Without branches, a column that is merely left out would return with the next merge. So it is stored as
        // removed, cleared or empty.
        foreach (var (name, column) in _row.Columns.Where(column => !_columns.ContainsKey(column.Key)))
        {
            _columns[name] = column switch
            {
                MergedColumn.Latest { Json: not null } => new MergedColumn.Latest(_writerStamp, null),
                MergedColumn.Sum sum => sum.Cleared(_seen),
                MergedColumn.Collection collection => MergedColumn.Collection.None(collection.IsMap),
                _ => column,
            };
        }

        return new MergedRow(seen, [_writerStamp], _originalStamp, head, _columns.ToImmutable());
    }

    /// <summary>
    /// The seed stamp of a column: the stamp of the value that rows from before the column was added show in it. It is
    /// the same for all writers, so that the value counts once.
    /// </summary>
    private static Stamp SeedOf(string column) =>
        Stamp.At(BeforeWrites, XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(column)));

    private static byte[] Minus(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) =>
        MergedColumn.Sum.Add(one, MergedColumn.Sum.Negative(other));

    private static bool IsZero(ReadOnlySpan<byte> number) => !number.ContainsAnyInRange((byte)'1', (byte)'9');

    private static byte[] Patched(ReadOnlyMemory<byte>? value, JsonElement patch)
    {
        if (patch.ValueKind != JsonValueKind.Object)
        {
            return JsonIdentity.BytesOf(patch).ToArray();
        }

        using var target = value is { } known ? JsonIdentity.Parse(known) : null;
        return MergePatch.Apply(target?.RootElement ?? default, patch, keepNulls: false);
    }

    /// <summary>
    /// Returns the id under which an origin writes this row, which is usually the origin itself. A version vector that
    /// has a write of some id also covers all earlier writes of that id. But the origin's last write may have been
    /// deleted or have expired, while a concurrent write keeps the row alive. The new write is then not built on that
    /// last write, and must not claim to be. So it uses the next id in a fixed sequence.
    /// </summary>
    private ulong WriterIdOf(ulong origin)
    {
        while (_row.Seen.Origins.Any(one => one.Origin == origin && !_seen.Has(Stamp.At(one.Number, origin))))
        {
            // The step is 2^64 divided by the golden ratio, which spreads the ids over the whole range.
            origin = unchecked(origin + 0x9E3779B97F4A7C15);
        }

        return origin;
    }

    /// <summary>
    /// When a deleted row is created again, this cancels its old sums and earlier values, so that they don't return
    /// with a concurrent update that survives the delete.
    /// </summary>
    private void CancelRemovedValues()
    {
        foreach (var (name, form) in _forms)
        {
            var removed = _row.Sums.GetValueOrDefault(name) as MergedColumn.Sum ?? SumParts.None;
            if (form.Rule == ColumnRule.Sum)
            {
                _columns[name] = (form.Earlier.IsEmpty ? removed : removed.WithDefaultBase("0"u8)).Cleared(_seen);
            }
            // An earlier value of two bytes is [] or {}, which has no items to cancel. For a longer one, mark its seed
            // as seen without storing its items. A merge reads that as "these items were removed".
            else if (form is { Rule: ColumnRule.Set or ColumnRule.Map, Earlier.Length: > 2 })
            {
                _seen = _seen.With(SeedOf(name));
            }
        }
    }

    /// <summary>
    /// Converts the columns that were re-added with another rule. It covers all columns, even those that the write
    /// leaves alone, because one of two different forms is lost in a merge.
    /// </summary>
    private void ConvertReaddedColumns()
    {
        foreach (var (name, column) in _row.Columns)
        {
            if (!_forms.TryGetValue(name, out var form) || column.HasFormOf(form.Rule))
            {
                continue;
            }

            _columns.Remove(name);
            if (column.ConvertTo(form.Rule, SeedOf(name)) is { } converted)
            {
                _columns[name] = converted;
                _seen = converted is MergedColumn.Latest ? _seen.With(SeedOf(name)) : _seen;
            }
        }
    }

    private ColumnRule RuleOf(string name) => _forms.GetValueOrDefault(name).Rule;

    private ReadOnlyMemory<byte>? VisibleValue(string name) => MergedColumn.VisibleValue(_columns, _forms, name);

    /// <summary>The value that the row shows in a column that it lacks; empty for none.</summary>
    private ReadOnlyMemory<byte> EarlierOf(string name) =>
        _row.Exists ? _forms.GetValueOrDefault(name).Earlier : default;

    private MergedColumn.Sum SumOf(string name) =>
        _columns.GetValueOrDefault(name) as MergedColumn.Sum
        ?? (
            EarlierOf(name) is { IsEmpty: false } earlier ? SumParts.None.WithDefaultBase(earlier.Span) : SumParts.None
        );

    // Returns the editable items of a set or a map. If the row lacks the column, they start as its earlier value.
    private ItemIndex OpenCollection(string name)
    {
        if (_editedCollections.TryGetValue(name, out var items))
        {
            return items;
        }

        var isMap = RuleOf(name) == ColumnRule.Map;
        var storedCollection =
            _columns.GetValueOrDefault(name) is MergedColumn.Collection collection && collection.IsMap == isMap
                ? collection
                : null;
        items = new ItemIndex(storedCollection ?? MergedColumn.Collection.None(isMap));
        _editedCollections[name] = items;

        // A value of two bytes is [] or {}, which has no items.
        if (storedCollection is null && EarlierOf(name) is { Length: > 2 } earlier)
        {
            _seen = _seen.With(SeedOf(name));
            using var value = JsonIdentity.Parse(earlier);
            foreach (var (identity, text, memberValue) in ItemIndex.ItemsOf(value.RootElement))
            {
                items.Set(identity, text, SeedOf(name), memberValue);
            }
        }

        return items;
    }

    /// <summary>
    /// Sets a column. With <paramref name="isExplicit"/>, the value counts as written even if it is unchanged.
    /// </summary>
    private void Set(string name, JsonElement value, ReadContext? read, bool isExplicit)
    {
        switch (RuleOf(name).For(value))
        {
            case ColumnRule.Sum:
                SetSum(name, JsonIdentity.BytesOf(value), read);
                break;
            case ColumnRule.Set or ColumnRule.Map:
                SetItems(name, value, read);
                break;
            default:
                var json = JsonIdentity.BytesOf(value).ToArray();
                // Compare with what the client has read, or else with the current value.
                var isSame =
                    read?.Has(name, "", JsonIdentity.Of(value))
                    ?? (_row.Exists && VisibleValue(name) is { } visible && JsonIdentity.AreSame(visible, json));
                if (isExplicit || !isSame)
                {
                    _columns[name] = new MergedColumn.Latest(_writerStamp, json);
                }

                break;
        }
    }

    private void SetSum(string name, ReadOnlySpan<byte> value, ReadContext? read)
    {
        var sum = SumOf(name);
        // The change is the difference from the sum that the client has read, so that concurrent additions survive.
        var isCurrent = read is null || read.SumOf(name).SequenceEqual(sum.Format().Span);
        var change = Minus(value, isCurrent ? sum.Total() : read!.SumOf(name));
        if (SumParts.IsWithinLimits(value) && !IsZero(change))
        {
            sum = AssignsSums ? sum.Assigned(value, _seen, _writerStamp) : sum.Plus(change, _writerStamp);
        }

        _columns[name] = sum.WithScaleOf(value, _writerStamp);
    }

    // Writes the items that the client has added or changed, and removes those that it has left out.
    private void SetItems(string name, JsonElement value, ReadContext? read)
    {
        var items = OpenCollection(name);
        var specified = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (identity, text, memberValue) in ItemIndex.ItemsOf(value))
        {
            specified.Add(identity);
            var isSame =
                read?.Has(name, identity, memberValue.IsEmpty ? "" : JsonIdentity.Of(memberValue))
                ?? (items.Find(identity) is { } known && JsonIdentity.AreSame(known.Writes.Last().Value, memberValue));
            if (!isSame)
            {
                items.Set(identity, text, _writerStamp, memberValue);
            }
        }

        // Remove only the items that the client has seen. A client that read an existing row has also seen the items of
        // the column's earlier value, even if the row did not store them yet, so the seed counts as seen.
        var seen = read is { Seen.Origins.IsEmpty: false } ? read.Seen.With(SeedOf(name)) : read?.Seen;
        foreach (var identity in items.All.Keys.Where(identity => !specified.Contains(identity)).ToList())
        {
            items.Remove(identity, seen);
        }
    }

    private void PatchMembers(ItemIndex items, JsonElement patch)
    {
        foreach (var member in patch.EnumerateObject())
        {
            var name = JsonIdentity.Quote(member.Name);
            if (member.Value.ValueKind == JsonValueKind.Null)
            {
                items.Remove(name);
            }
            else
            {
                items.Set(name, name, _writerStamp, Patched(items.Find(name)?.Writes.Last().Value, member.Value));
            }
        }
    }
}
