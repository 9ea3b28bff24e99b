using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Keeps an import of exported rows from losing data. It stores only each row's key, value and expiry, so every other
/// field must be one that an export adds to describe the row. The value must fit the table.
/// </summary>
internal sealed class ExportedFields(string[] skipped, TableDefinition table)
{
    private static readonly HashSet<string> _read =
    [
        .. "key key64 value value64 contentType ttlMs Key Value".Split(' '),
    ];

    // The fields that show that a program has exported the row.
    private static readonly HashSet<string> _marks =
    [
        .. "revision found create_revision mod_revision createRevision modRevision".Split(' '),
        .. "flags Flags LockIndex ModifyIndex CreateIndex".Split(' '),
    ];

    // Exports have these too, but so does ordinary data.
    private static readonly HashSet<string> _metadata =
    [
        .. "created version lease leaseText source context conflicts table op site".Split(' '),
        .. "Session namespace Namespace partition Partition".Split(' '),
    ];

    private static readonly HashSet<string> _ofResponses =
    [
        .. "header kvs more count revision items next scanned".Split(' '),
    ];

    // Only one of "value" and "Value" is read.
    private readonly HashSet<string> _seen = new(StringComparer.OrdinalIgnoreCase);
    private readonly JsonColumns? _columns = table.Columns is null ? null : new(table);

    /// <summary>Returns why a row would lose one of its fields, or does not fit the table; otherwise null.</summary>
    internal string? Check(JsonRecord record)
    {
        var row = record.Value;
        _seen.Clear();
        foreach (var field in row.EnumerateObject())
        {
            var name = field.Name;
            if (skipped.Contains(name) && !_read.Contains(name))
            {
                continue;
            }

            if (!_seen.Add(name))
            {
                return $"it has the field {CsvFile.Show(name)} twice: remove or rename one";
            }

            var isKnown = name switch
            {
                "flags" or "Flags" => field.Value.ToString() is "0" or "",
                "lease" when field.Value.ValueKind is JsonValueKind.Number => true,
                _ => _read.Contains(name) || _marks.Contains(name) || (_metadata.Contains(name) && IsExported(record)),
            };
            if (!isKnown)
            {
                return $"it has the field {CsvFile.Show(name)}, which would be lost: --table NAME --key key --create "
                    + "imports all fields, and --skip-column leaves one out";
            }
        }

        var isObject = row.TryGetProperty("value", out var value) && value.ValueKind is JsonValueKind.Object;
        if (
            Array.Find(skipped, name => _read.Contains(name) || (isObject && value.TryGetProperty(name, out _))) is
            { } kept
        )
        {
            return $"--skip-column can't remove {CsvFile.Show(kept)} from an exported row: remove it first, for "
                + "example with jq";
        }

        return isObject ? _columns?.Check(value) : null;
    }

    /// <summary>Rejects an unknown field of a response, since an ordinary object may have "items" too.</summary>
    internal void CheckResponse(long line, string name)
    {
        if (!_ofResponses.Contains(name) && !skipped.Contains(name))
        {
            throw new InvalidDataException(
                $"line {line} has the field {CsvFile.Show(name)} beside a list of exported rows, so it would be lost: "
                    + "--key or --generate-keys makes the whole object a row, and --skip-column leaves the field out"
            );
        }
    }

    private static bool IsExported(JsonRecord record) =>
        record.Container is RecordContainer.Etcd or RecordContainer.Node
        || record.Value.EnumerateObject().Any(static each => _marks.Contains(each.Name));
}
