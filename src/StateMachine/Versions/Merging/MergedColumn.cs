using System.Collections.Immutable;
using System.Text;
using System.Text.Unicode;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The stored state of one column of a row that is merged column by column. Beside the JSON value, it has what a merge
/// needs to know about the writes. It has one of three forms, by the column's merge rule: <see cref="Latest"/> for a
/// plain value, <see cref="Sum"/> for a counter, and <see cref="Collection"/> for a set or a map.
/// </summary>
/// <remarks>
/// The <c>Merge</c> and <c>Write</c> methods here serve only rows in the older form, which has one
/// state for each column. Newer rows have a <see cref="Branch"/> for each concurrent write, with its own columns.
/// A stamp identifies a write by its time and its writer's id (origin). A replica's version vector tells which stamps
/// it has seen.
/// </remarks>
internal abstract record MergedColumn
{
    private MergedColumn() { }

    /// <summary>The column's value; null when the row has none in it.</summary>
    public abstract ReadOnlyMemory<byte>? Value { get; }

    /// <summary>
    /// A number for each form of a column: register, counter, set or map. Two replicas have different forms if the
    /// column was re-added with another rule. If nothing else decides, the higher rank wins.
    /// </summary>
    internal abstract int Rank { get; }

    /// <summary>Whether all texts in it are JSON of the right kind. Decoding does not check that.</summary>
    public bool IsValid() =>
        this switch
        {
            Latest { Json: { } json } => UserJson.IsValid(json.Span),
            Sum sum => sum.Parts.Values.All(static part =>
                DecimalText.TryParse(Encoding.UTF8.GetBytes(part.Part), out _)
            ),
            Collection { IsMap: true } map => map.Items.All(static item =>
                item.Utf8Text is [(byte)'"', ..]
                && UserJson.IsValid(item.Utf8Text)
                && item.Writes.All(static write => UserJson.IsValid(write.Value.Span))
            ),
            Collection set => set.Items.All(static item => UserJson.IsValid(item.Utf8Text)),
            _ => true,
        };

    /// <summary>
    /// The value that reads return for a column; null for none. <paramref name="forms"/> has the table's column
    /// definitions. If the stored value is missing or does not fit the column's rule, the result is the column's
    /// <c>Earlier</c> value, which rows from before the column was added show, or else the JSON null.
    /// </summary>
    public static ReadOnlyMemory<byte>? VisibleValue(
        IReadOnlyDictionary<string, MergedColumn> columns,
        IReadOnlyDictionary<string, ColumnForm> forms,
        string name
    )
    {
        var value = columns.GetValueOrDefault(name)?.Value;
        // Return the stored value if the table does not define the column, or if the value fits the column's rule.
        if (!forms.TryGetValue(name, out var form) || (value is { } json && form.Rule.Accepts(json.Span)))
        {
            return value;
        }

        return form.Earlier.IsEmpty ? "null"u8.ToArray() : form.Earlier;
    }

    /// <summary>Merges a column of two rows without branches. For others, see <see cref="Branch.Join"/>.</summary>
    /// <param name="one">The first state; null if that replica has not written the column.</param>
    /// <param name="other">The second state; null if that replica has not written the column.</param>
    public static MergedColumn Merge(
        MergedColumn? one,
        VersionVector seen,
        MergedColumn? other,
        VersionVector otherSeen
    )
    {
        // Only one side counts if the other lacks the column, or has a form of a lower rank. It is still merged, with
        // null, because a set or a map must lose the items that the other replica has seen and no longer has.
        if (one is null || other?.Rank > one.Rank)
        {
            // Only the second counts. The caller never passes two nulls.
            return other!.MergeSameForm(other: null, seen: otherSeen, otherSeen: seen);
        }

        var otherOfSameForm = other?.Rank == one.Rank ? other : null;
        return one.MergeSameForm(otherOfSameForm, seen, otherSeen);
    }

    /// <summary>Merges this state with another of the same form, or with null if the other replica has none.</summary>
    private protected abstract MergedColumn MergeSameForm(
        MergedColumn? other,
        VersionVector seen,
        VersionVector otherSeen
    );

    /// <summary>A register in which the latest value wins.</summary>
    /// <param name="Json">The value; null if the column was removed.</param>
    public sealed record Latest(Stamp Stamp, ReadOnlyMemory<byte>? Json) : MergedColumn
    {
        public override ReadOnlyMemory<byte>? Value => Json;

        internal override int Rank => 0;

        private protected override MergedColumn MergeSameForm(
            MergedColumn? other,
            VersionVector seen,
            VersionVector otherSeen
        ) => other is Latest otherState && otherState.CompareTo(this) > 0 ? otherState : this;

        // Two values should never share a stamp. If they do, the bytes decide, so that all replicas still agree.
        private int CompareTo(Latest other) =>
            Stamp != other.Stamp
                ? Stamp.CompareTo(other.Stamp)
                : (Json ?? default).Span.SequenceCompareTo((other.Json ?? default).Span);
    }

    /// <summary>A counter in which each origin has its own part of the sum.</summary>
    /// <remarks>
    /// For example, the parts {A: 5, B: -2} give the value 3. A merge keeps the part with the higher write number for
    /// each origin, so receiving a state twice adds nothing.
    /// </remarks>
    /// <param name="Parts">
    /// For each origin: the number of its last write, and its part as decimal text. <c>SumParts</c>, which has the
    /// operations for all newer writes, adds keys that are no origins, such as that of a starting amount.
    /// </param>
    public sealed record Sum(ImmutableSortedDictionary<ulong, (long Number, string Part)> Parts) : MergedColumn
    {
        /// <summary>
        /// The limit of digits before the point in one part. Parts can be much larger than their total, because
        /// positive and negative ones cancel out. No realistic number of writes fills the 30 extra digits.
        /// </summary>
        private const int MaxIntegerDigitsOfPart = DecimalText.MaximumDigits + 30;

        /// <summary>The total, clamped to the number of digits that a row may show.</summary>
        public override ReadOnlyMemory<byte>? Value => this.Format();

        internal override int Rank => 1;

        /// <summary>
        /// Returns a copy in which the writer's part is adjusted so that the total is <paramref name="value"/>.
        /// </summary>
        public Sum Write(ReadOnlySpan<byte> value, in Stamp stamp)
        {
            // The new part is the old part, plus the value, minus the current total. With the parts {A: 5, B: -2}, A
            // writes 10 by setting its part to 5 + 10 - 3 = 12.
            var part = Parts.TryGetValue(stamp.Origin, out var own) ? own.Part : "0";
            var newPart = Add(Add(Encoding.ASCII.GetBytes(part), value), Negative(Total()));
            return new Sum(Parts.SetItem(stamp.Origin, (stamp.Number, Encoding.ASCII.GetString(newPart))));
        }

        private protected override MergedColumn MergeSameForm(
            MergedColumn? other,
            VersionVector seen,
            VersionVector otherSeen
        )
        {
            if (other is not Sum otherState)
            {
                return this;
            }

            var parts = Parts;
            foreach (var (origin, part) in otherState.Parts)
            {
                if (!parts.TryGetValue(origin, out var own) || part.Number > own.Number)
                {
                    parts = parts.SetItem(origin, part);
                }
            }

            return new Sum(parts);
        }

        /// <summary>All parts together, which may have more digits than a row shows.</summary>
        public byte[] Total() =>
            Parts.Values.Aggregate("0"u8.ToArray(), static (sum, part) => Add(sum, Encoding.ASCII.GetBytes(part.Part)));

        /// <summary>
        /// Adds two decimal numbers that are given as text. If either is no number, or the result has too many digits
        /// even for a part, it returns the first unchanged. It does not throw, because applying a log entry must never
        /// fail.
        /// </summary>
        public static byte[] Add(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) =>
            DecimalText.TryParse(one, out var left)
            && DecimalText.TryParse(other, out var right)
            && left.TryAdd(right, out var sum, MaxIntegerDigitsOfPart)
                ? sum
                : one.ToArray();

        public static byte[] Negative(ReadOnlySpan<byte> number) =>
            number[0] == '-' ? number[1..].ToArray() : [(byte)'-', .. number];
    }

    /// <summary>A set or a map. Each element or member stays as long as one of its writes is left.</summary>
    public sealed record Collection(bool IsMap, ItemList Items) : MergedColumn
    {
        /// <summary>The JSON array of the elements, or the object with each member's latest value.</summary>
        public override ReadOnlyMemory<byte>? Value => ToJson();

        internal override int Rank => IsMap ? 3 : 2;

        public static Collection None(bool isMap) => new(isMap, ItemList.Empty);

        /// <summary>Returns a copy with exactly these items. Unchanged items keep their writes.</summary>
        /// <param name="items">Each element's JSON with an empty value, or each member's name and value.</param>
        /// <param name="rowExisted">Whether the row existed, so that its items can stay.</param>
        public Collection Write(
            IEnumerable<(string Item, ReadOnlyMemory<byte> MemberValue)> items,
            bool rowExisted,
            in Stamp stamp
        )
        {
            var storedByText = Items.ToDictionary(static item => item.Text, StringComparer.Ordinal);
            var written = new Dictionary<string, Item>(StringComparer.Ordinal);
            foreach (var (text, memberValue) in items)
            {
                if (
                    rowExisted
                    && storedByText.TryGetValue(text, out var storedItem)
                    && storedItem.LastWrite.Value.Span.SequenceEqual(memberValue.Span)
                )
                {
                    written[text] = storedItem;
                }
                else
                {
                    written[text] = Item.Of(text, Item.NoWrites.SetItem(stamp, memberValue));
                }
            }

            return this with
            {
                Items = ItemList.Empty.With(written.Values),
            };
        }

        private protected override MergedColumn MergeSameForm(
            MergedColumn? other,
            VersionVector seen,
            VersionVector otherSeen
        )
        {
            var changes = new List<Item>();
            var otherItems = (other as Collection)?.Items ?? ItemList.Empty;
            foreach (var (item, otherItem) in Items.Differences(otherItems))
            {
                changes.Add(MergeItem(item, seen, otherItem, otherSeen));
            }

            return this with
            {
                Items = Items.With(changes),
            };
        }

        /// <summary>
        /// Merges the writes of one item, which is null on a side that lacks it. A write that only one side has stays,
        /// unless the other side has seen it, and so must have removed it.
        /// </summary>
        /// <returns>The item. If no write is left, <c>ItemList.With</c> takes it as a removal.</returns>
        private static Item MergeItem(Item? item, VersionVector seen, Item? otherItem, VersionVector otherSeen)
        {
            // These map the stamp of each write to the member's value.
            var writes = Item.NoWrites.SetItems(item?.Writes ?? []);
            var otherWrites = Item.NoWrites.SetItems(otherItem?.Writes ?? []);
            var keptStamps = Dots.Merge([.. writes.Keys], seen, [.. otherWrites.Keys], otherSeen);
            var merged = keptStamps.ToImmutableSortedDictionary(
                static stamp => stamp,
                stamp => writes.TryGetValue(stamp, out var memberValue) ? memberValue : otherWrites[stamp]
            );
            return Item.Of((item ?? otherItem!.Value).Text, merged);
        }

        private byte[] ToJson()
        {
            var value = GC.AllocateUninitializedArray<byte>(JsonLength());
            var json = new SpanWriter(value);
            json.U8(IsMap ? (byte)'{' : (byte)'[');
            for (var index = 0; index < Items.Count; index++)
            {
                if (index > 0)
                {
                    json.U8((byte)',');
                }

                json.Bytes(Items[index].Utf8Text);
                if (IsMap)
                {
                    json.U8((byte)':');
                    json.Bytes(Items[index].LastWrite.Value.Span);
                }
            }

            json.U8(IsMap ? (byte)'}' : (byte)']');
            json.AssertFull();
            // Bytes of a member's value that are no UTF-8 become replacement characters.
            return Utf8.IsValid(value) ? value : Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(value));
        }

        private int JsonLength()
        {
            // The brackets, and a comma between two items. Each member of a map also has a colon.
            var length = 2 + Math.Max(0, Items.Count - 1);
            for (var index = 0; index < Items.Count; index++)
            {
                length += Items[index].Utf8Text.Length + (IsMap ? 1 + Items[index].LastWrite.Value.Length : 0);
            }

            return length;
        }
    }
}
