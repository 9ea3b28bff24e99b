using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>One write of <c>raftctl undo</c>.</summary>
/// <param name="Key">The row's key.</param>
/// <param name="Present">The live row when it was compared; null if there was none.</param>
/// <param name="Target">The row to write; null to delete it.</param>
internal sealed record UndoStep(string Key, Row? Present, ImportedRow? Target)
{
    /// <summary>The columns to patch; null to replace the row. A patch keeps concurrent writes to the others.</summary>
    internal IReadOnlyList<string>? Patched { get; init; }

    /// <summary>The lease that the replaced row stays on.</summary>
    internal long? Lease { get; init; }

    /// <summary>The patch that is sent in place of a put, to keep hidden columns; null for none.</summary>
    internal byte[]? SetSteps { get; init; }

    internal bool IsPatch => Patched is not null || SetSteps is not null;

    internal ReadOnlyMemory<byte> ToPatch() => SetSteps?.AsMemory() ?? new RowColumns(Target!.Value).ToJson(Patched);

    /// <summary>Writes an earlier row back, with its value in the table's current columns.</summary>
    internal static UndoStep Restoring(Row earlier, Row? present, ReadOnlyMemory<byte> value, ImportPlan plan) =>
        new(
            earlier.Key,
            present,
            new ImportedRow(Line: 0, earlier.Key, value)
            {
                ContentType = plan.HasColumns ? null : earlier.ContentType,
                IsLeased = earlier.Lease is not null,
                TimeLeft = earlier.TimeLeft,
                IsListed = true,
                IsObject = plan.HasColumns,
            }
        );
}
