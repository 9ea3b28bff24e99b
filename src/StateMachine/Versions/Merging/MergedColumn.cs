using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The CRDT state of one column of a merged row: a last-writer-wins register, a counter, or an observed-remove set or
/// map. All values are JSON, as the row has them. The <c>Merge</c> and <c>Write</c> methods here serve only rows in the
/// older form, which has one state for each column, instead of a branch for each concurrent write.
/// </summary>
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
    /// <param name="seen">The first replica's version vector.</param>
    /// <param name="other">The second state; null if that replica has not written the column.</param>
    /// <param name="otherSeen">The second replica's version vector.</param>
    public static MergedColumn Merge(
        MergedColumn? one,
        VersionVector seen,
        MergedColumn? other,
        VersionVector otherSeen
    )
    {
        // At least one state is not null. A form with a lower rank is dropped, as if that replica had not written the
        // column. The remaining state is still merged with null, because a set or map must lose the items that the
        // other replica has seen and no longer has.
        if (one is null || other?.Rank > one.Rank)
        {
            return other!.Merge(other: null, seen: otherSeen, otherSeen: seen);
        }

        return one.Merge(other?.Rank == one.Rank ? other : null, seen, otherSeen);
    }

    /// <summary>Merges this state with another of the same form, or with null if the other replica has none.</summary>
    private protected abstract MergedColumn Merge(MergedColumn? other, VersionVector seen, VersionVector otherSeen);

    /// <summary>A register in which the latest value wins.</summary>
    /// <param name="Stamp">When it was written.</param>
    /// <param name="Json">The value; null if the column was removed.</param>
    public sealed record Latest(Stamp Stamp, ReadOnlyMemory<byte>? Json) : MergedColumn
    {
        public override ReadOnlyMemory<byte>? Value => Json;

        internal override int Rank => 0;

        private protected override MergedColumn Merge(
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
    /// <param name="Parts">For each origin: the number of its last write, and its part.</param>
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
            var part = Parts.TryGetValue(stamp.Origin, out var known) ? known.Part : "0";
            var newPart = Add(Add(Encoding.ASCII.GetBytes(part), value), Negative(Total()));
            return new Sum(Parts.SetItem(stamp.Origin, (stamp.Number, Encoding.ASCII.GetString(newPart))));
        }

        private protected override MergedColumn Merge(MergedColumn? other, VersionVector seen, VersionVector otherSeen)
        {
            if (other is not Sum otherState)
            {
                return this;
            }

            var parts = Parts;
            foreach (var (origin, part) in otherState.Parts)
            {
                parts =
                    parts.TryGetValue(origin, out var known) && known.Number >= part.Number
                        ? parts
                        : parts.SetItem(origin, part);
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
    /// <param name="IsMap">Whether it is a map.</param>
    /// <param name="Items">
    /// Keyed by the element's JSON, or by the member's name as JSON: its writes, each with its value.
    /// </param>
    public sealed record Collection(
        bool IsMap,
        ImmutableSortedDictionary<string, ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>>> Items
    ) : MergedColumn
    {
        public override ReadOnlyMemory<byte>? Value
        {
            get
            {
                var json = new StringBuilder().Append(IsMap ? '{' : '[');
                foreach (var (item, writes) in Items)
                {
                    // A comma goes before every item but the first, which follows the opening bracket.
                    json.Append(json.Length > 1 ? "," : "").Append(item);
                    if (IsMap)
                    {
                        // The writes are sorted by stamp, so of concurrent values the latest is shown.
                        json.Append(':').Append(Encoding.UTF8.GetString(writes.Last().Value.Span));
                    }
                }

                return Encoding.UTF8.GetBytes(json.Append(IsMap ? '}' : ']').ToString());
            }
        }

        internal override int Rank => IsMap ? 3 : 2;

        /// <summary>Returns a copy with exactly these items. Unchanged items keep their writes.</summary>
        /// <param name="items">Each element's JSON with an empty value, or each member's name and value.</param>
        /// <param name="rowExisted">Whether the row existed, so that its items can stay.</param>
        /// <param name="stamp">The write.</param>
        public Collection Write(
            IEnumerable<(string Item, ReadOnlyMemory<byte> MemberValue)> items,
            bool rowExisted,
            in Stamp stamp
        )
        {
            // Clear returns an empty dictionary with the same key order; Items itself is immutable.
            var written = Items.Clear();
            foreach (var (item, memberValue) in items)
            {
                var isSame =
                    rowExisted
                    && Items.TryGetValue(item, out var writes)
                    && writes.Last().Value.Span.SequenceEqual(memberValue.Span);
                written = written.SetItem(item, isSame ? Items[item] : _noWrites.SetItem(stamp, memberValue));
            }

            return this with
            {
                Items = written,
            };
        }

        private protected override MergedColumn Merge(MergedColumn? other, VersionVector seen, VersionVector otherSeen)
        {
            var otherItems = (other as Collection)?.Items ?? Items.Clear();
            var merged = Items.Clear().ToBuilder();
            foreach (var item in Items.Keys.Union(otherItems.Keys))
            {
                var writes = Items.GetValueOrDefault(item, _noWrites);
                var otherWrites = otherItems.GetValueOrDefault(item, _noWrites);
                // A dot is the stamp of a write. One that only one side has stays, unless the other side has seen it,
                // and so must have removed it.
                var kept = Dots.Merge([.. writes.Keys], seen, [.. otherWrites.Keys], otherSeen);
                if (!kept.IsEmpty)
                {
                    merged[item] = _noWrites.AddRange(
                        kept.Select(dot =>
                            KeyValuePair.Create(
                                dot,
                                writes.TryGetValue(dot, out var memberValue) ? memberValue : otherWrites[dot]
                            )
                        )
                    );
                }
            }

            return this with
            {
                Items = merged.ToImmutable(),
            };
        }

        private static readonly ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> _noWrites =
            ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>>.Empty;

        /// <summary>A column without items.</summary>
        public static Collection None(bool isMap) =>
            new(
                isMap,
                ImmutableSortedDictionary.Create<string, ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>>>(
                    StringComparer.Ordinal
                )
            );
    }
}
