using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The three-way merge of one column. A writer changed it from <see cref="From"/> to <see cref="To"/>, and this applies
/// that change to the current value, which others may have changed meanwhile, by the column's rule. An empty value
/// means none.
/// </summary>
/// <remarks>
/// For example, a writer changed a sum from 10 to 12, and the sum is now 15: the result is 17. In a plain column the
/// same three values are a conflict, unless <c>Wins</c> is set, which gives 12.
/// </remarks>
/// <param name="From">The value that the writer saw.</param>
/// <param name="To">The value that it wrote.</param>
/// <param name="Wins">Whether it also replaces a value that it has not seen.</param>
internal readonly record struct ColumnMerge(ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> To, bool Wins)
{
    /// <summary>Whether two values of a column are equal. The elements of a set have no order.</summary>
    public static bool AreSame(ColumnRule rule, ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) =>
        JsonMembers.AreSame(one, other)
        || (
            rule == ColumnRule.Set
            && one.Span is [(byte)'[', ..]
            && other.Span is [(byte)'[', ..]
            && ElementsOf(one).Keys.ToHashSet(StringComparer.Ordinal).SetEquals(ElementsOf(other).Keys)
        );

    /// <summary>Merges the change into the current value.</summary>
    /// <returns>False for a conflict, and for a sum that would have too many digits.</returns>
    public bool TryApply(ColumnRule rule, ReadOnlyMemory<byte> current, out ReadOnlyMemory<byte> merged)
    {
        switch (rule)
        {
            case ColumnRule.Sum:
                return TryAdd(current, out merged);
            case ColumnRule.Set:
                merged = MergeElements(current);
                return true;
            case ColumnRule.Map:
                return TryMergeMembers(current, out merged);
            default:
                // A plain column has a conflict if another writer has changed it to a third value, unless Wins is set.
                var isAlreadySet = JsonMembers.AreSame(current, To);
                merged = isAlreadySet ? current : To;
                return isAlreadySet || Wins || JsonMembers.AreSame(current, From);
        }
    }

    /// <summary>Parses a number. A missing value, or one that is no number, counts as 0.</summary>
    private static DecimalText NumberOf(ReadOnlySpan<byte> json) =>
        DecimalText.TryParse(json, out var number) ? number : DecimalText.Zero;

    /// <summary>The elements of an array by their identities; none for any other value.</summary>
    private static OrderedDictionary<string, string> ElementsOf(ReadOnlyMemory<byte> json)
    {
        var elements = new OrderedDictionary<string, string>(StringComparer.Ordinal);
        using var array = json.IsEmpty ? null : UserJson.TryParse(json);
        foreach (
            var element in array?.RootElement.ValueKind == JsonValueKind.Array ? array.RootElement.EnumerateArray() : []
        )
        {
            elements.TryAdd(JsonIdentity.Of(element), element.GetRawText());
        }

        return elements;
    }

    // Adds the writer's difference (To minus From) to the current sum.
    private bool TryAdd(ReadOnlyMemory<byte> current, out ReadOnlyMemory<byte> merged)
    {
        merged = To;
#if CHAOS
        if (Mutant.Is(UploadMutants.SumAsValue))
        {
            return true;
        }

#endif
        // No other writer has changed the sum, so the written value is the result.
        if (JsonMembers.AreSame(current, From))
        {
            return true;
        }

        var negatedFrom = NumberOf(From.IsEmpty ? [] : MergedColumn.Sum.Negative(From.Span));
        if (
            !NumberOf(To.Span).TryAdd(negatedFrom, out var change)
            || !NumberOf(current.Span).TryAdd(NumberOf(change), out var sum)
        )
        {
            return false;
        }

        merged = sum;
        return true;
    }

    // Removes the elements that the writer removed, and appends those that it added.
    private byte[] MergeElements(ReadOnlyMemory<byte> current)
    {
        var from = ElementsOf(From);
        var to = ElementsOf(To);
        var existing = ElementsOf(current);
        var kept = existing.Where(element => to.ContainsKey(element.Key) || !from.ContainsKey(element.Key));
        var added = to.Where(element => !from.ContainsKey(element.Key) && !existing.ContainsKey(element.Key));
        return Encoding.UTF8.GetBytes($"[{string.Join(',', kept.Concat(added).Select(static one => one.Value))}]");
    }

    // Merges each member that the writer changed like a plain column.
    private bool TryMergeMembers(ReadOnlyMemory<byte> current, out ReadOnlyMemory<byte> merged)
    {
        merged = default;
        var from = JsonMembers.Read(From) ?? new();
        var to = JsonMembers.Read(To) ?? new();
        var members = JsonMembers.Read(current) ?? new();
        foreach (var name in to.Names.Union(from.Names, StringComparer.Ordinal))
        {
            if (JsonMembers.AreSame(from[name], to[name]))
            {
                continue;
            }

            if (!new ColumnMerge(from[name], to[name], Wins).TryApply(ColumnRule.Newest, members[name], out var value))
            {
                return false;
            }

            members[name] = value;
        }

        merged = members.ToJson();
        return true;
    }
}
