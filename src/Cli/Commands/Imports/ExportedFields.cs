using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>
/// Keeps an import of exported rows from losing data unnoticed. It stores only each row's key, value and expiry, so
/// every other field should be one that an export adds to describe the row.
/// </summary>
internal sealed class ExportedFields(string[] skipped, CsvWarnings warnings)
{
    private const string Remedy =
        "--table NAME --key key --create imports all fields, and --skip-column leaves one out";

    private static readonly HashSet<string> _read =
    [
        .. "key key64 value value64 contentType ttlMs Key Value flags Flags".Split(' '),
    ];

    // The fields that show that a program has exported the row.
    private static readonly HashSet<string> _marks =
    [
        .. "revision found create_revision mod_revision createRevision modRevision".Split(' '),
        .. "LockIndex ModifyIndex CreateIndex".Split(' '),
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

    /// <summary>Returns why importing a row would lose one of its fields, or null.</summary>
    internal string? Check(JsonRecord record)
    {
        string[] names = [.. record.Value.EnumerateObject().Select(static field => field.Name)];
        var isExported = names.Any(_marks.Contains);
        _seen.Clear();
        foreach (var name in names.Where(name => _read.Contains(name) || !skipped.Contains(name)))
        {
            if (!_seen.Add(name))
            {
                return $"it has the field {CsvFile.Show(name)} twice: remove or rename one";
            }

            var isMetadata = _metadata.Contains(name);
            if (_read.Contains(name) || _marks.Contains(name) || (isExported && isMetadata))
            {
                continue;
            }

            // A later version of the exporting program may add a field, and jq may have removed those that mark a row.
            if (!isExported && !isMetadata)
            {
                return $"it has the field {CsvFile.Show(name)}, which would be lost: {Remedy}";
            }

            warnings.Add(record.Line, name, $"'{name}' is read as an export's metadata, and is not stored: {Remedy}.");
        }

        var isObject = record.Value.TryGetProperty("value", out var value) && value.ValueKind is JsonValueKind.Object;
        return
            Array.Find(skipped, name => _read.Contains(name) || (isObject && value.TryGetProperty(name, out _)))
                is { } kept
            ? $"--skip-column can't remove {CsvFile.Show(kept)} from an exported row: remove it first, for example with jq"
            : null;
    }

    /// <summary>Warns of an unknown field of a response, since an ordinary object may have "items" too.</summary>
    internal void CheckResponse(long line, string name)
    {
        if (!_ofResponses.Contains(name))
        {
            warnings.Add(
                line,
                name,
                $"Its object is read as a list of exported rows, so '{name}' is not stored: --key or "
                    + "--generate-keys makes the whole object a row."
            );
        }
    }
}
