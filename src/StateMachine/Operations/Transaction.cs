using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Operations that are applied atomically, in one revision. The required table definitions are checked first. Then the
/// conditions choose one of two branches, whose operations run in order, each seeing the changes of the earlier ones.
/// </summary>
/// <param name="Requires">
/// The table definitions that the request was validated against. If one has changed since, the transaction fails.
/// </param>
/// <param name="If">What must all be true for <paramref name="Then"/>; an empty list is true.</param>
public sealed record Transaction(
    ImmutableArray<TableRequirement> Requires,
    ImmutableArray<Condition> If,
    ImmutableArray<Operation> Then,
    ImmutableArray<Operation> Else
)
{
    /// <summary>The maximum number of operations in both branches together, and also of conditions.</summary>
    public const int MaximumOperations = 1024;

    public const int MaximumRequirements = 1024;

    /// <summary>The maximum total bytes that the reads of one transaction may return.</summary>
    public const int MaximumResultBytes = 4 << 20;

    /// <summary>The maximum total rows that the ranges of one transaction may scan.</summary>
    public const int MaximumRowsScanned = 1_000_000;

    /// <summary>The maximum length of a value that a patch or an addition produces.</summary>
    public const int MaximumComputedValueLength = 4 << 20;

    public static Transaction Of(params ReadOnlySpan<Operation> operations) => new([], [], [.. operations], []);
}

/// <summary>The definition of a table that a transaction was checked against.</summary>
/// <param name="Revision">
/// The revision of its definition's row in <see cref="SystemTables.Tables"/>; 0: there must be none.
/// </param>
public readonly record struct TableRequirement(string Table, long Revision);
