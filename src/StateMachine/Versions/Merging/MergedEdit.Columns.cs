using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

// MergedEdit builds one write of a row that is merged column by column. This part sets one column by its merge rule.
// Only what the client has really changed gets this write's stamp, _writerStamp. A value that it merely sent back keeps
// its old stamp, or it would beat a concurrent change.
//
// The parameter "read" is the context: a summary of the values that the client had read. It is null if the client sent
// none, and the current row is then compared instead. _row is the row before this write, and _columns are its columns
// as this write changes them. An item is an element of a set or a member of a map, and its identity is its canonical
// JSON text (for a member, that of its name). _seen is the version vector of the writes that this one builds on.
public sealed partial class MergedEdit
{
    /// <summary>
    /// Sets a column. With <paramref name="isExplicit"/>, as in a patch, a plain value counts as written even if it is
    /// unchanged. Sums, sets and maps ignore the flag, and write only their differences.
    /// </summary>
    private void Set(string name, JsonElement value, ReadContext? read, bool isExplicit)
    {
        // A value whose type does not fit the column's rule, such as null in a sum, is merged as a single value.
        switch (RuleOf(name).For(value))
        {
            case ColumnRule.Sum
                when KeepsOverLongNumbers
                    && _unconvertedSums?.Contains(name) == true
                    && !SumParts.IsWithinLimits(JsonIdentity.BytesOf(value)):
                _columns[name] = _row.Columns[name];
                SetPlainValue(name, value, read, isExplicit);
                break;
            case ColumnRule.Sum:
                SetSum(name, JsonIdentity.BytesOf(value), read);
                break;
            case ColumnRule.Set or ColumnRule.Map:
                SetItems(name, value, read);
                break;
            default:
                SetPlainValue(name, value, read, isExplicit);
                break;
        }
    }

    /// <summary>
    /// Sets a column that a patch names. The named entries of a map (all, for a null) count as written even if they are
    /// unchanged, so that they win over an earlier write.
    /// </summary>
    private void SetNamed(string name, JsonElement value, IEnumerable<string?> entries)
    {
        Set(name, value, read: null, isExplicit: true);
        if (RuleOf(name).For(value) == ColumnRule.Map)
        {
            var named = entries.ToHashSet();
            foreach (
                var entry in value.EnumerateObject().Where(one => named.Contains(null) || named.Contains(one.Name))
            )
            {
                OpenCollection(name)
                    .Set(ItemName.OfMember(entry), _writerStamp, JsonIdentity.BytesOf(entry.Value).ToArray());
            }
        }
    }

    private void SetPlainValue(string name, JsonElement value, ReadContext? read, bool isExplicit)
    {
        var json = JsonIdentity.BytesOf(value).ToArray();
        var isUnchanged = read is null ? HasValue(name, json) : read.Has(name, item: "", JsonIdentity.Of(value));
        if (isExplicit || !isUnchanged)
        {
            _columns[name] = new MergedColumn.Latest(_writerStamp, json);
        }
    }

    private bool HasValue(string name, ReadOnlyMemory<byte> json) =>
        _row.Exists && VisibleValue(name) is { } visible && JsonIdentity.AreSame(visible, json);

    /// <summary>
    /// Adds the difference from the sum that the client has read, so that concurrent additions survive. Example: it
    /// read 10 and puts 12, and the sum is 15 by now. The result is 17, or 12 with <see cref="AssignsSums"/>.
    /// </summary>
    private void SetSum(string name, ReadOnlySpan<byte> value, ReadContext? read)
    {
        var fits = SumParts.IsWithinLimits(value);
        var replaces = fits && _unconvertedSums?.Remove(name) == true && AssignsOverLongNumbers;
        var sum = SumOf(name);
        // The context has the sum as it was displayed, which is clamped if it has too many digits. So if it still
        // displays the same, take the exact total instead.
        var hasReadCurrent = read is null || read.SumOf(name).SequenceEqual(sum.Format().Span);
        ReadOnlySpan<byte> sumAsRead = hasReadCurrent ? sum.Total() : read!.SumOf(name);
        var change = Minus(value, sumAsRead);

        // A number with too many digits to be added changes nothing.
        if (replaces || (fits && !IsZero(change)))
        {
            sum = RestartsParts ? sum.Restarted(_writerStamp) : sum;
            sum = AssignsSums || replaces ? sum.Assigned(value, _seen, _writerStamp) : sum.Plus(change, _writerStamp);
        }

        // The sum is displayed with as many decimal places as the client wrote.
        _columns[name] = sum.WithScaleOf(value, _writerStamp);
    }

    /// <summary>Writes the items that the client has added or changed, and removes those that it left out.</summary>
    /// <remarks>
    /// Example: the set is [a, b, c], and a client without a context puts [a, b, d]. The items a and b are skipped, d
    /// is written, and c, which is neither skipped nor written, is removed.
    /// </remarks>
    private void SetItems(string name, JsonElement value, ReadContext? read)
    {
        var items = OpenCollection(name);

        // Decoding an item is slow. So without a context, ChangedItemsOf skips those that are stored with exactly the
        // same bytes. It fills skippedPositions while SetChangedItems enumerates its result.
        var skippedPositions = new HashSet<int>();
        var candidates = read is null ? items.ChangedItemsOf(value, skippedPositions) : ItemIndex.ItemsOf(value);
        var specified = SetChangedItems(name, items, candidates, read);

        var removableWrites = WritesSeenByClient(name, read);
        var omittedItems = items.NamesExcept(skippedPositions).Where(item => !specified.Contains(item.Identity));
        foreach (var omitted in omittedItems)
        {
            items.Remove(omitted, removableWrites);
        }
    }

    /// <summary>Writes those of the candidates that the client has changed.</summary>
    /// <param name="candidates">Each item, with its value if it is a map's member; for a set that is empty.</param>
    /// <returns>The identities of all candidates, changed or not.</returns>
    private HashSet<string> SetChangedItems(
        string name,
        ItemIndex items,
        IEnumerable<(ItemName Name, ReadOnlyMemory<byte> Value)> candidates,
        ReadContext? read
    )
    {
        var specified = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (item, memberValue) in candidates)
        {
            specified.Add(item.Identity);
            var isUnchanged = read is null ? HasItem(items, item, memberValue) : HasRead(read, name, item, memberValue);
            if (!isUnchanged)
            {
                items.Set(item, _writerStamp, memberValue);
            }
        }

        return specified;
    }

    // Of an item's concurrent writes, reads show the last one.
    private static bool HasItem(ItemIndex items, ItemName item, ReadOnlyMemory<byte> memberValue) =>
        items.Find(item) is { } stored && JsonIdentity.AreSame(stored.Writes.Last().Value, memberValue);

    private static bool HasRead(ReadContext read, string column, ItemName item, ReadOnlyMemory<byte> memberValue) =>
        read.Has(column, item.Identity, memberValue.IsEmpty ? "" : JsonIdentity.Of(memberValue));

    /// <summary>The writes of a set or a map that the client has seen, and so may remove; null for all.</summary>
    private static VersionVector? WritesSeenByClient(string column, ReadContext? read)
    {
        if (read is null)
        {
            return null;
        }

        // Say the set was added with the default ["new"] after the row was written. A read shows "new", so the client
        // may remove it. But no client wrote it: it has a fixed stamp (SeedOf), which the context may lack.
        var hasReadExistingRow = !read.Seen.Origins.IsEmpty;
        return hasReadExistingRow ? read.Seen.With(SeedOf(column)) : read.Seen;
    }

    // Applies a merge patch to a map column: null removes a member, and any other value patches it.
    private void PatchMembers(ItemIndex items, JsonElement patch)
    {
        foreach (var member in patch.EnumerateObject())
        {
            var name = ItemName.OfMember(member);
            if (member.Value.ValueKind == JsonValueKind.Null)
            {
                items.Remove(name);
            }
            else
            {
                items.Set(name, _writerStamp, Patched(items.Find(name)?.Writes.Last().Value, member.Value));
            }
        }
    }

    private static byte[] Minus(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) =>
        MergedColumn.Sum.Add(left, MergedColumn.Sum.Negative(right));

    private static bool IsZero(ReadOnlySpan<byte> number) => !number.ContainsAnyInRange((byte)'1', (byte)'9');

    // Applies a JSON merge patch (RFC 7396) to a value.
    private static byte[] Patched(ReadOnlyMemory<byte>? value, JsonElement patch)
    {
        if (patch.ValueKind != JsonValueKind.Object)
        {
            return JsonIdentity.BytesOf(patch).ToArray();
        }

        using var target = value is { } json ? JsonIdentity.Parse(json) : null;
        return MergePatch.Apply(target?.RootElement ?? default, patch, keepNulls: false);
    }
}
