using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Rows that a token is limited to: <c>orders</c>, a table, or <c>kv/app/</c>, those of its keys that begin so.</summary>
/// <param name="Table">The table.</param>
/// <param name="Prefix">What the keys begin with; empty for every key.</param>
internal sealed record Scope(string Table, string Prefix)
{
    private readonly KeyRange _keys = KeyRange.Prefix(Encoding.UTF8.GetBytes(Prefix));

    /// <summary>Reads one as it is written.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static string? Read(string text, out Scope scope)
    {
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        scope = slash < 0 ? new Scope(text, "") : new Scope(text[..slash], text[(slash + 1)..]);
        return TableChecks.Check("on", scope.Table) is not null
            ? $"'{text}' begins with no name of a table: TABLE or TABLE/BEGINNING-OF-KEYS is expected, as kv/app/"
            : Encoding.UTF8.GetByteCount(scope.Prefix) > FieldLimits.MaximumKeyLength
                ? $"'{text}' has more than the {FieldLimits.MaximumKeyLength} bytes of a key behind its table"
                : null;
    }

    /// <summary>Whether it has all rows of another one.</summary>
    public bool Covers(Scope other) => Covers(other.Table, other._keys);

    /// <summary>Whether a row is among these.</summary>
    public bool Covers(string table, ReadOnlySpan<byte> key) => table == Table && key.StartsWith(_keys.Start.Span);

    /// <summary>Whether it has all of these rows.</summary>
    public bool Covers(string table, KeyRange keys) =>
        table == Table
        && keys.Start.Span.SequenceCompareTo(_keys.Start.Span) >= 0
        && (_keys.End.IsEmpty || (!keys.End.IsEmpty && keys.End.Span.SequenceCompareTo(_keys.End.Span) <= 0));

    /// <inheritdoc/>
    public override string ToString() => Prefix.Length == 0 ? Table : $"{Table}/{Prefix}";
}
