using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Rows that a token is limited to: a whole table, such as <c>orders</c>, or the keys of a table with a prefix, such as
/// <c>kv/app/</c>.
/// </summary>
/// <param name="Prefix">What the keys begin with; empty for every key.</param>
internal sealed record Scope(string Table, string Prefix)
{
    public KeyRange Keys { get; private init; } = KeyRange.Prefix(Encoding.UTF8.GetBytes(Prefix));

    /// <summary>
    /// Creates a scope for any range of keys, as roles have them. Its text is for display only, and can't be parsed.
    /// </summary>
    public static Scope Of(string table, KeyRange keys)
    {
        var start = Encoding.UTF8.GetString(keys.Start.Span);
        var end = Encoding.UTF8.GetString(keys.End.Span);
        var isPrefix = KeyRange.Prefix(keys.Start).End.Span.SequenceEqual(keys.End.Span);
        return new Scope(table, isPrefix ? start : $"[{start}, {end})") { Keys = keys };
    }

    /// <summary>Parses <c>TABLE</c> or <c>TABLE/PREFIX</c>.</summary>
    /// <returns>An error message; null if the text is valid.</returns>
    public static string? Read(string text, out Scope scope)
    {
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        scope = slash < 0 ? new Scope(text, "") : new Scope(text[..slash], text[(slash + 1)..]);
        // A stored scope may have any name that begins with $.
        if (!SystemTables.IsSystem(scope.Table) && TableChecks.Check("on", scope.Table) is not null)
        {
            return $"'{text}' does not begin with a valid table name: TABLE or TABLE/KEY-PREFIX is expected, such as "
                + "kv/app/";
        }

        if (Encoding.UTF8.GetByteCount(scope.Prefix) > FieldLimits.MaximumKeyLength)
        {
            return $"'{text}' has a key prefix of more than {FieldLimits.MaximumKeyLength} bytes";
        }

        return null;
    }

    public bool Covers(Scope other) => Covers(other.Table, other.Keys);

    public bool Covers(string table, ReadOnlySpan<byte> key) => table == Table && Keys.Contains(key);

    /// <summary>Whether it contains a whole range. An empty end means that a range has no upper bound.</summary>
    public bool Covers(string table, KeyRange keys) =>
        table == Table
        && keys.Start.Span.SequenceCompareTo(Keys.Start.Span) >= 0
        && (Keys.End.IsEmpty || (!keys.End.IsEmpty && keys.End.Span.SequenceCompareTo(Keys.End.Span) <= 0));

    public override string ToString() => Prefix.Length == 0 ? Table : $"{Table}/{Prefix}";
}
