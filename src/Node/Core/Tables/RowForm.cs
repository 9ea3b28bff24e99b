using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// How a table's rows are presented to a caller: as raw bytes, or as JSON shaped by the table's definition.
/// </summary>
/// <remarks>For one thread.</remarks>
internal sealed class RowForm(Table table)
{
    private readonly RowShape? _shape = table.IsOpaque ? null : new RowShape(table.Definition);

    /// <summary>Whether values are JSON, and so can be embedded in a JSON response.</summary>
    public bool IsJson => _shape is not null;

    /// <summary>The remaining milliseconds of the rows' leases, by lease id; null if the response omits them.</summary>
    public IReadOnlyDictionary<long, long>? LeaseTimes { get; init; }

    /// <summary>Whether the caller may read the tokens, but not the hashes of their passwords.</summary>
    public bool HidesPasswords { get; init; }

    /// <summary>The value to return to the caller. It is empty for a row that was read without its value.</summary>
    public ReadOnlyMemory<byte> ValueOf(Row row)
    {
        if (HidesPasswords)
        {
            return PasswordHashes.Remove(row.Value);
        }

        return _shape is null || row.Value.IsEmpty ? row.Value : _shape.Apply(row.Value);
    }
}
