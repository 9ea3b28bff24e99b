using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Detects column defaults such as <c>current_timestamp</c> or <c>newid()</c>. In other databases they generate a time
/// or an id, but here they would be stored as literal strings.
/// </summary>
internal static class DefaultMistakes
{
    /// <summary>The words that are rejected, each with the keyword that its author probably meant.</summary>
    private static readonly Dictionary<string, string> _rejected = new(StringComparer.OrdinalIgnoreCase)
    {
        ["now"] = "now",
        ["current_timestamp"] = "now",
        ["getdate"] = "now",
        ["uuid"] = "uuid",
        ["gen_random_uuid"] = "uuid",
        ["newid"] = "uuid",
    };

    /// <summary>
    /// The words that only cause a warning, each with what its author probably meant. They can't be rejected, because
    /// stored definitions have them, and must stay valid.
    /// </summary>
    private static readonly Dictionary<string, string> _suspect = new(StringComparer.OrdinalIgnoreCase)
    {
        ["uuid4"] = "uuid",
        ["uuidv4"] = "uuid",
        ["uuid_v4"] = "uuid",
        ["uuid7"] = "uuid",
        ["uuidv7"] = "uuid",
        ["uuid_generate_v4"] = "uuid",
        ["random_uuid"] = "uuid",
        ["randomuuid"] = "uuid",
        ["newguid"] = "uuid",
        ["utcnow"] = "now",
        ["getutcdate"] = "now",
        ["sysdate"] = "now",
        ["localtimestamp"] = "now",
        ["null"] = "null",
    };

    /// <summary>Whether a definition must wrap this word in <c>constant</c> to have it as a default.</summary>
    public static bool IsRejected(string word) => _rejected.ContainsKey(Normalize(word));

    /// <summary>
    /// Checks the defaults of a definition for such words. A word that already is the column's default is accepted,
    /// because a service may send its definition at each start.
    /// </summary>
    /// <param name="json">A definition that has already been validated.</param>
    /// <param name="stored">The table's current definition; null for a new table.</param>
    /// <param name="warnings">A warning for each suspicious word that is accepted.</param>
    /// <returns>The error for the first rejected word; null for none.</returns>
    public static ValidationError? Find(JsonElement json, TableDefinition? stored, out ImmutableArray<string> warnings)
    {
        warnings = [];
        if (!json.TryGetProperty("columns", out var columns))
        {
            return null;
        }

        foreach (var (at, column) in columns.EnumerateArray().Index())
        {
            // Only a default that is a string can be such a word.
            if (
                !column.TryGetProperty("default", out var defaultValue)
                || defaultValue.ValueKind != JsonValueKind.String
                || defaultValue.GetString() is not { } word
            )
            {
                continue;
            }

            // Spelled exactly so, "now" and "uuid" are the keywords that generate a value, and "null" passes as a plain
            // word. Other spellings, such as NOW() or NULL, are checked below.
            var isExempt = word is "now" or "uuid" or "null";
            if (isExempt || IsStoredDefault(stored, column.GetProperty("name").GetString()!, defaultValue))
            {
                continue;
            }

            var path = JsonPaths.Member(JsonPaths.Item("columns", at), "default");
            if (_rejected.TryGetValue(Normalize(word), out var meant))
            {
                return new ValidationError(path, $"would be {Describe(word, meant)}");
            }

            if (_suspect.TryGetValue(Normalize(word), out meant))
            {
                warnings = warnings.Add($"{path} is {Describe(word, meant)}");
            }
        }

        return null;
    }

    private static string Normalize(string word) => word.Trim().Replace("()", "", StringComparison.Ordinal);

    private static string Describe(string word, string meant)
    {
        var proposal = meant == "null" ? "a column that may be null, without a default" : $"\"{meant}\"";
        return $"the word '{word}' in every row; did you mean {proposal}? For the literal word, use "
            + $"{{\"constant\":\"{word}\"}}";
    }

    /// <summary>
    /// Whether the stored column of this name has this constant as its default. A free table has no columns.
    /// </summary>
    private static bool IsStoredDefault(TableDefinition? stored, string name, JsonElement defaultValue) =>
        stored is { IsFree: false }
        && stored.Columns.Any(column =>
            column.Name == name
            && column.Default is ColumnDefault.Constant constant
            && constant.Json.AsSpan().SequenceEqual(JsonText.Of(defaultValue))
        );
}
