using System.Text;
using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>One column of a table.</summary>
/// <param name="Name">Its name: 1 to 128 bytes of UTF-8 without control characters and colons.</param>
/// <param name="Default">The value for a new row that omits the column; null for none.</param>
/// <param name="ValueInOlderRows">
/// The JSON value that readers see in rows that are older than the column; null for none. It is fixed when the column
/// is added, so that changing the default does not change old rows.
/// </param>
internal sealed record Column(
    string Name,
    ColumnKind Type,
    bool Nullable,
    ColumnDefault? Default,
    byte[]? ValueInOlderRows
)
{
    public const int MaxNameLength = 128;

    /// <summary>The merge rule for concurrent writes. It applies only in tables whose columns are merged.</summary>
    public ColumnRule Merge { get; init; }

    public byte[] Utf8Name { get; } = Encoding.UTF8.GetBytes(Name);

    /// <summary>The values for which <see cref="Shows"/> holds.</summary>
    public ValueKinds Shown =>
        (Nullable ? ValueKinds.Nulls : ValueKinds.None)
        | Type.Json switch
        {
            JsonValueKind.String when Type == ColumnKind.Time => ValueKinds.Times,
            JsonValueKind.String => ValueKinds.Times | ValueKinds.OtherStrings,
            JsonValueKind.Number => ValueKinds.Numbers,
            JsonValueKind.True => ValueKinds.Booleans,
            JsonValueKind.Object => ValueKinds.Objects,
            JsonValueKind.Array => ValueKinds.Arrays,
            _ => ValueKinds.All & ~ValueKinds.Nulls,
        };

    public ValueKinds Hidden => ValueKinds.All & ~Shown;

    public bool MustBeGiven => !Nullable && Default is null;

    /// <summary>
    /// Whether readers see a stored JSON value in this column. They don't if a dropped column of the same name has left
    /// it, and it has the wrong type or is a forbidden null. Only <c>null</c> starts with an n.
    /// </summary>
    public bool Shows(ReadOnlySpan<byte> json) => json[0] == 'n' ? Nullable : Type.Holds(json);

    /// <summary>
    /// Returns what is wrong with a name, or null. Colons are forbidden because one ends the name in a filter.
    /// </summary>
    public static string? CheckName(string name)
    {
        if (name.Length == 0)
        {
            return "is empty";
        }

        if (Encoding.UTF8.GetByteCount(name) > MaxNameLength)
        {
            return $"has more than {MaxNameLength} bytes";
        }

        if (name.Contains(':', StringComparison.Ordinal) || name.Any(char.IsControl))
        {
            return "has a colon or a control character";
        }

        return null;
    }
}

/// <summary>The value of a column in a new row that omits it.</summary>
internal abstract record ColumnDefault
{
    private ColumnDefault() { }

    /// <summary>The leader's time: <c>2026-11-22T21:45:00.123456Z</c>.</summary>
    public sealed record Now : ColumnDefault;

    /// <summary>A UUID (version 7) that the leader generates.</summary>
    public sealed record Uuid : ColumnDefault;

    /// <summary>A constant.</summary>
    /// <param name="Json">The value, as JSON without spaces.</param>
    public sealed record Constant(byte[] Json) : ColumnDefault;
}
