using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

// Sets one column by its merge rule. Only what the client has really changed gets this write's stamp. A value that it
// merely sent back keeps its old stamp, or it would beat a concurrent change.
//
// The parameter "read" is the context: a summary of the values that the client had read. It is null if the client sent
// none, and the current row is then compared instead. _row is the row before this write, and _columns are its columns
// as this write changes them. An item is an element of a set or a member of a map, and its identity is its canonical
// JSON text (for a member, that of its name).
public sealed partial class MergedEdit
{
    /// <summary>
    /// Sets a column. With <paramref name="isExplicit"/>, the value counts as written even if it is unchanged.
    /// </summary>
    private void Set(string name, JsonElement value, ReadContext? read, bool isExplicit)
    {
        // A value whose type does not fit the column's rule, such as null in a sum, is merged as a single value.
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
                    read?.Has(name, item: "", JsonIdentity.Of(value))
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
        // Example: it read 10 and puts 12, and the sum is 15 by now. Then 2 is added. If it read the current sum, the
        // exact total is used, because the displayed one may be clamped.
        var hasReadCurrent = read is null || read.SumOf(name).SequenceEqual(sum.Format().Span);
        var change = Minus(value, hasReadCurrent ? sum.Total() : read!.SumOf(name));
        // A number with too many digits to be added changes nothing. With AssignsSums, a put sets the sum to its value
        // instead of adding the difference.
        if (SumParts.IsWithinLimits(value) && !IsZero(change))
        {
            sum = AssignsSums ? sum.Assigned(value, _seen, _writerStamp) : sum.Plus(change, _writerStamp);
        }

        // The sum is displayed with as many decimal places as the client wrote.
        _columns[name] = sum.WithScaleOf(value, _writerStamp);
    }

    // Writes the items that the client has added or changed, and removes those that it has left out.
    private void SetItems(string name, JsonElement value, ReadContext? read)
    {
        var items = OpenCollection(name);
        var specified = new HashSet<string>(StringComparer.Ordinal);
        // Without a context, an item that is stored with exactly these bytes is unchanged, and needs no closer look.
        var unchanged = new HashSet<int>();
        var listed = read is null ? items.ChangedItemsOf(value, unchanged) : ItemIndex.ItemsOf(value);
        foreach (var (item, memberValue) in listed)
        {
            specified.Add(item.Identity);
            // An element of a set has an empty memberValue. An item's last write is the one that reads show.
            var isSame =
                read?.Has(name, item.Identity, memberValue.IsEmpty ? "" : JsonIdentity.Of(memberValue))
                ?? (items.Find(item) is { } known && JsonIdentity.AreSame(known.Writes.Last().Value, memberValue));
            if (!isSame)
            {
                items.Set(item, _writerStamp, memberValue);
            }
        }

        // Remove only the items that the client has seen (all, if seen is null). A client that read an existing row,
        // whose version vector has origins, has also seen the items of the column's earlier value, even if the row did
        // not store them yet. So their stamp, the seed, counts as seen.
        var seen = read is { Seen.Origins.IsEmpty: false } ? read.Seen.With(SeedOf(name)) : read?.Seen;
        foreach (var item in items.NamesExcept(unchanged).Where(item => !specified.Contains(item.Identity)))
        {
            items.Remove(item, seen);
        }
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

    private static byte[] Minus(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) =>
        MergedColumn.Sum.Add(one, MergedColumn.Sum.Negative(other));

    private static bool IsZero(ReadOnlySpan<byte> number) => !number.ContainsAnyInRange((byte)'1', (byte)'9');

    // Applies a JSON merge patch (RFC 7396) to a value.
    private static byte[] Patched(ReadOnlyMemory<byte>? value, JsonElement patch)
    {
        if (patch.ValueKind != JsonValueKind.Object)
        {
            return JsonIdentity.BytesOf(patch).ToArray();
        }

        using var target = value is { } known ? JsonIdentity.Parse(known) : null;
        return MergePatch.Apply(target?.RootElement ?? default, patch, keepNulls: false);
    }
}
