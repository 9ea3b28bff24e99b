using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// A table as a plain list of columns and a sorted list of rows, each a list of texts: what the node is compared with.
/// </summary>
internal sealed class TableModel
{
    private readonly SortedDictionary<string, Dictionary<string, string>> _rows = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _earlier = [];
    private readonly Dictionary<string, ModelColumn> _last = [];
    private readonly HashSet<string> _nullInOlderRows = [];
    private List<ModelColumn> _columns = [];

    /// <summary>Defines the table.</summary>
    /// <returns>Whether that can be.</returns>
    public bool Define(List<ModelColumn> columns, bool isNew)
    {
        var stricter = columns
            .Select(column => (Before: _columns.Find(other => other.Name == column.Name), After: column))
            .Where(change =>
                change.Before is not { } before
                    ? !change.After.Nullable && change.After.Default is null && !UndoesDrop(change.After)
                    : (change.After.Type != before.Type && change.After.Type != "any")
                        || (before.Nullable && !change.After.Nullable)
            )
            .ToList();
        foreach (var (before, after) in stricter)
        {
            var values = _rows.Values.Select(row =>
                before is null ? row.GetValueOrDefault(after.Name, "null") : Shown(row, before)
            );
            if (!values.All(value => value == "null" ? after.Nullable : IsOf(value, after.Type)))
            {
                return false;
            }
        }

        // What a row hid stays hidden.
        foreach (var (before, after) in stricter.Where(change => change.Before is not null))
        {
            foreach (var row in _rows.Values.Where(row => !Shows(row, before!) && Shows(row, after)))
            {
                row.Remove(after.Name);
            }

            if (_earlier.TryGetValue(after.Name, out var earlier) && !IsOf(earlier, after.Type))
            {
                _earlier.Remove(after.Name);
            }
        }

        foreach (var column in columns)
        {
            if (!isNew && _columns.TrueForAll(other => other.Name != column.Name) && !UndoesDrop(column))
            {
                _earlier.Remove(column.Name);
                if (column.Default is not null)
                {
                    _earlier[column.Name] = column.Default;
                }
            }

            _last[column.Name] = column;
            if (!column.Nullable || _earlier.ContainsKey(column.Name))
            {
                _nullInOlderRows.Remove(column.Name);
            }
            else if (column.Default is null)
            {
                _nullInOlderRows.Add(column.Name);
            }
        }

        _columns = columns;
        return true;
    }

    /// <summary>Puts a row.</summary>
    /// <returns>Whether its columns are right.</returns>
    public bool Put(string key, Dictionary<string, string> row)
    {
        if (
            row.Any(member => !Fits(member))
            || _columns.Exists(column => !row.ContainsKey(column.Name) && column is { Nullable: false, Default: null })
        )
        {
            return false;
        }

        _rows[key] = _columns.ToDictionary(
            column => column.Name,
            column => row.GetValueOrDefault(column.Name) ?? column.Default ?? "null"
        );
        return true;
    }

    /// <summary>Merges into a row.</summary>
    /// <returns>Whether its columns are right; null when there is no row.</returns>
    public bool? Patch(string key, Dictionary<string, string> patch)
    {
        if (patch.Any(member => !Fits(member)))
        {
            return false;
        }

        if (!_rows.TryGetValue(key, out var row))
        {
            return null;
        }

        foreach (var (name, value) in patch)
        {
            row[name] = Merge(row.GetValueOrDefault(name), value);
        }

        return true;
    }

    private static string Merge(string? before, string patch)
    {
        if (before is null || before[0] != '{' || patch[0] != '{')
        {
            return patch;
        }

        var member = patch[1..^1];
        return before.Contains(member, StringComparison.Ordinal) ? before : $"{before[..^1]},{member}}}";
    }

    public bool Delete(string key) => _rows.Remove(key);

    /// <summary>
    /// The rows that a filter lets through, as they are shown; null when the filter is wrong in this table.
    /// </summary>
    public List<(string Key, string Row)>? Where(string? column, string comparison, string value)
    {
        var of = _columns.Find(each => each.Name == column);
        if (of?.Type == "string" && value != "null" && value[0] != '"')
        {
            // Where text stands, text need no quotes.
            value = JsonSerializer.Serialize(value);
        }

        if (column is not null && (of is null || (value != "null" && of.Type != "any" && TypeOf(value) != of.Type)))
        {
            return null;
        }

        return
        [
            .. _rows
                .Where(row => column is null || Holds(Shown(row.Value, of!), comparison))
                .Select(row =>
                    (
                        row.Key,
                        "{"
                            + string.Join(',', _columns.Select(each => $"\"{each.Name}\":{Shown(row.Value, each)}"))
                            + "}"
                    )
                ),
        ];

        // In a column of any type text is compared with what was written.
        bool Holds(string member, string how) =>
            TableModel.Holds(
                member,
                how,
                of!.Type == "any" && value != "null" && value[0] != '"' && member[0] == '"'
                    ? JsonSerializer.Serialize(value)
                    : value
            );
    }

    private bool UndoesDrop(ModelColumn column) =>
        _last.GetValueOrDefault(column.Name) == column
        && (_earlier.ContainsKey(column.Name) || _nullInOlderRows.Contains(column.Name));

    private string Shown(Dictionary<string, string> row, ModelColumn column) =>
        Shows(row, column) ? row[column.Name] : _earlier.GetValueOrDefault(column.Name) ?? "null";

    private static bool Shows(Dictionary<string, string> row, ModelColumn column) =>
        row.TryGetValue(column.Name, out var value) && (value == "null" ? column.Nullable : IsOf(value, column.Type));

    private bool Fits(KeyValuePair<string, string> member) =>
        _columns.Find(column => column.Name == member.Key) is { } column
        && (member.Value == "null" ? column.Nullable : IsOf(member.Value, column.Type));

    private static bool IsOf(string value, string type) => type == "any" || TypeOf(value) == type;

    public static string TypeOf(string value) =>
        value[0] switch
        {
            '"' => "string",
            '{' => "object",
            '[' => "array",
            't' or 'f' => "boolean",
            _ => "number",
        };

    private static bool Holds(string left, string comparison, string right)
    {
        var (one, other) = (JsonElement.Parse(left), JsonElement.Parse(right));
        int? order = (one.ValueKind, other.ValueKind) switch
        {
            (JsonValueKind.Number, JsonValueKind.Number) => decimal.Parse(left, CultureInfo.InvariantCulture)
                .CompareTo(decimal.Parse(right, CultureInfo.InvariantCulture)),
            (JsonValueKind.String, JsonValueKind.String) => string.CompareOrdinal(one.GetString(), other.GetString()),
            (JsonValueKind.True or JsonValueKind.False, JsonValueKind.True or JsonValueKind.False) => one.GetBoolean()
                .CompareTo(other.GetBoolean()),
            _ => null,
        };
        var equal = order is null ? JsonElement.DeepEquals(one, other) : order == 0;
        return comparison switch
        {
            "eq" => equal,
            "ne" => !equal,
            "lt" => order < 0,
            "le" => order <= 0,
            "gt" => order > 0,
            _ => order >= 0,
        };
    }
}

/// <summary>A column of <see cref="TableModel"/>.</summary>
internal sealed record ModelColumn(string Name, string Type, bool Nullable, string? Default)
{
    public string Json =>
        $"{{\"name\":\"{Name}\",\"type\":\"{Type}\",\"nullable\":{(Nullable ? "true" : "false")}{(Default is null ? "" : $",\"default\":{Default}")}}}";
}
