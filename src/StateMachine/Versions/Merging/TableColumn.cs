using System.Text.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The part of a column's definition that <see cref="ThreeWayMerge"/> needs to apply a device's offline write to a row.
/// </summary>
/// <param name="Rule">How it is merged.</param>
/// <param name="Kinds">The types that it allows: a bit for each <see cref="JsonValueKind"/>.</param>
/// <param name="Earlier">The JSON value that rows from before the column was added show in it; empty for null.</param>
/// <param name="Default">The JSON default for a new row; empty if the value is required or generated.</param>
/// <param name="IsGenerated">Whether the leader generates its default: a time or a UUID.</param>
public sealed record TableColumn(
    string Name,
    ColumnRule Rule,
    byte Kinds,
    ReadOnlyMemory<byte> Earlier,
    ReadOnlyMemory<byte> Default,
    bool IsGenerated
)
{
    internal bool Allows(ReadOnlySpan<byte> json) => !json.IsEmpty && (Kinds & (1 << (int)KindOf(json[0]))) != 0;

    private static JsonValueKind KindOf(byte first) =>
        (char)first switch
        {
            '{' => JsonValueKind.Object,
            '[' => JsonValueKind.Array,
            '"' => JsonValueKind.String,
            't' => JsonValueKind.True,
            'f' => JsonValueKind.False,
            'n' => JsonValueKind.Null,
            _ => JsonValueKind.Number,
        };
}
