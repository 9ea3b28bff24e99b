namespace RaftCluster.Replica;

/// <summary>A set of rows that a device keeps in sync: those of one table whose keys start with a prefix.</summary>
internal sealed record Scope(string Table, string Prefix)
{
    private const int MaxScopes = 16;
    private const int MaxTableLength = 128;

    public string Name => $"{Table}/{Prefix}";

    /// <summary>Reads the scopes that an app asks for, and leaves out those that another one covers.</summary>
    /// <exception cref="ArgumentException">A scope is invalid, or there are too many.</exception>
    public static List<Scope> ReadAll(IReadOnlyList<string> scopes)
    {
        ArgumentNullException.ThrowIfNull(scopes);
        var all = scopes.Select(Read).Distinct().ToList();
        return all.Count <= MaxScopes
            ? all.FindAll(one => !all.Exists(other => other != one && other.Covers(one.Table, one.Prefix)))
            : throw new ArgumentException($"A replica can have at most {MaxScopes} scopes.", nameof(scopes));
    }

    /// <summary>Rejects a name that no table with rows of JSON can have.</summary>
    public static string CheckedTable(string table)
    {
        ArgumentNullException.ThrowIfNull(table);
        if (table == "kv")
        {
            throw new ArgumentException(
                "A local replica can't include kv, which has no columns to merge. Use a table with columns.",
                nameof(table)
            );
        }

        return
            table.Length is >= 1 and <= MaxTableLength
            && table.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '_' or '-' or '.')
            ? table
            : throw new ArgumentException(
                $"'{table}' is not a valid table name. A scope must be TABLE or TABLE/KEY-PREFIX.",
                nameof(table)
            );
    }

    public bool Covers(string table, string key) => table == Table && key.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>Parses <c>table</c> or <c>table/prefix</c>.</summary>
    private static Scope Read(string scope)
    {
        ArgumentNullException.ThrowIfNull(scope);
        var parts = scope.Split('/', 2);
        return new Scope(
            CheckedTable(parts[0].Trim()),
            parts is [_, { Length: > 0 } prefix] ? ReplicaChange.Checked(prefix) : ""
        );
    }
}
