using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Finds the rows to which an undo would give the same unique value. No index can tell that before they are written.
/// </summary>
internal sealed class UniqueClaims(TableDefinition table)
{
    private readonly Dictionary<Claim, List<string>> _keys = [];

    internal IEnumerable<(string Index, List<string> Keys)> Collisions =>
        from each in _keys
        where each.Value.Count > 1
        select (each.Key.Index, each.Value);

    /// <summary>Records the values that a row would get, none of which is null. Calls may be concurrent.</summary>
    internal void Add(IndexInfo index, string key, RowColumns row)
    {
        // Parsing the values again releases the rest of the row.
        var values = index.Columns.Select(name => AsStored(name, row[name]));
        var claim = new Claim(index.Name, JsonElement.Parse($"[{string.Join(',', values)}]", new() { MaxDepth = 256 }));
        lock (_keys)
        {
            if (!_keys.TryAdd(claim, [key]))
            {
                _keys[claim].Add(key);
            }
        }
    }

    // The column may have been a plain string when the row was written.
    private string AsStored(string name, JsonElement value) =>
        value.ValueKind is JsonValueKind.String
        && table.Columns!.Value.Any(column => column.Name == name && column.Format is Column.TimeFormat)
        && TimeText.Convert(value.GetString()!, out var stored) is null
            ? $"\"{stored}\""
            : value.GetRawText();

    /// <summary>Compares as an index does, for which 1 equals 1.0.</summary>
    private readonly record struct Claim(string Index, JsonElement Values)
    {
        public bool Equals(Claim other) => Index == other.Index && RowColumns.AreEqual(Values, other.Values);

        public override int GetHashCode() =>
            Values.EnumerateArray().Aggregate(0, static (hash, value) => HashCode.Combine(hash, HashedText(value)));

        // Equal numbers have the same significant digits.
        private static string HashedText(JsonElement value) =>
            value.ValueKind is JsonValueKind.Number
                ? string.Concat(value.GetRawText().Split('e', 'E')[0].Where(char.IsAsciiDigit)).Trim('0')
                : value.ToString();
    }
}
