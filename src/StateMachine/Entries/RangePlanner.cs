using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Chooses the <see cref="Operation.DeleteRange.LargeParts"/> of a transaction before it is proposed. It splits each
/// range at the rows that other operations change. For example, a delete of [a, z) beside a put of m clears [a, m) and
/// (m, z). The row m takes the usual path, and so gets the usual version, event and index entries.
/// </summary>
/// <param name="measure">Returns the size of a table's range; null if it is too small to be worth clearing.</param>
public sealed class RangePlanner(IRowReader rows, Func<string, KeyRange, KnownSize?> measure)
{
    /// <summary>Every read of a row checks all cleared ranges, until their rows have moved to the history.</summary>
    private const int MaxParts = 64;

    private int _parts;

    /// <summary>Returns the transaction with its large parts; null if it has none.</summary>
    public Transaction? Plan(Transaction transaction)
    {
        var planned = transaction with { Then = PlanBranch(transaction.Then), Else = PlanBranch(transaction.Else) };
        return _parts > 0 ? planned : null;
    }

    /// <summary>Whether a table is shared with other sites, which must receive each delete.</summary>
    internal static bool IsShared(IRowReader rows, string table) =>
        rows.Get(SystemTables.Tables, Encoding.UTF8.GetBytes(table), rows.Position.Revision) is { } definition
        && SharedTable.Read(table, definition.Value.Span) is not null;

    private ImmutableArray<Operation> PlanBranch(ImmutableArray<Operation> branch)
    {
        // An operation that names no keys, such as the end of a lease, may change any row.
        var others = Growth.Flatten(branch).Where(static other => other is not Operation.DeleteRange).ToList();
        return others.Exists(static other => other.Touches().Length == 0)
            ? branch
            : PlanBranch(branch, [.. others.SelectMany(ChangedBy)]);
    }

    /// <param name="changed">What the other operations change. Of the range deletes, only earlier ones count.</param>
    private ImmutableArray<Operation> PlanBranch(
        ImmutableArray<Operation> branch,
        List<(string Table, KeyRange Keys)> changed
    )
    {
        var planned = branch.ToBuilder();
        for (var at = 0; at < branch.Length; at++)
        {
            planned[at] = branch[at] switch
            {
                Operation.DeleteRange delete => PlanDelete(delete, changed),
                Operation.Choose choose => choose with
                {
                    Then = PlanBranch(choose.Then, [.. changed]),
                    Else = PlanBranch(choose.Else, [.. changed]),
                },
                var other => other,
            };
            changed.AddRange(Growth.Flatten([branch[at]]).OfType<Operation.DeleteRange>().SelectMany(ChangedBy));
        }

        return planned.ToImmutable();
    }

    private Operation.DeleteRange PlanDelete(Operation.DeleteRange delete, List<(string Table, KeyRange Keys)> changed)
    {
        if (SystemTables.IsSystem(delete.Table) || IsShared(rows, delete.Table))
        {
            return delete;
        }

        var parts = ImmutableArray.CreateBuilder<LargePart>();
        var holes = changed.Where(other => other.Table == delete.Table).Select(static other => other.Keys);
        foreach (var piece in new KeyRange(delete.Start, delete.End).Without(holes))
        {
            // Very long bounds would multiply the size of the entry.
            var hasShortBounds = Math.Max(piece.Start.Length, piece.End.Length) <= FieldLimits.MaximumKeyLength + 1;
            if (_parts < MaxParts && hasShortBounds && measure(delete.Table, piece) is { } known)
            {
                parts.Add(new LargePart(piece, known));
                _parts++;
            }
        }

        return delete with
        {
            LargeParts = parts.ToImmutable(),
        };
    }

    private IEnumerable<(string Table, KeyRange Keys)> ChangedBy(Operation operation)
    {
        if (operation is Operation.Put { KeyIsRevision: true })
        {
            // A generated key is a number above the current revision, and a colon sorts after all digits.
            var lowest = rows.Position.Revision.ToString("d19", NumberFormatInfo.InvariantInfo);
            return [(operation.Table, new KeyRange(Encoding.ASCII.GetBytes(lowest), ":"u8.ToArray()))];
        }

        return operation
            .Touches()
            .Where(static keys => keys.Writes)
            .Select(static keys => (keys.Table, new KeyRange(keys.Start, keys.End ?? (byte[])[.. keys.Start.Span, 0])));
    }
}
