using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>Makes the keys of a file's rows, and notices repeated ones.</summary>
internal sealed class CsvKeys(int[] places, CsvOptions options)
{
    /// <summary>Bounds the memory of an import that only counts repeated keys.</summary>
    private const int MaxRemembered = 1_000_000;

    private readonly HashSet<UInt128> _seen = [];
    private long _rows;

    /// <summary>Returns the key of the next row; empty if it has none.</summary>
    internal string Next(string?[] cells) =>
        options.Generated switch
        {
            // Keys sort as text, so the zeros keep the file's order.
            GeneratedKeys.Number => $"{++_rows:d9}",
            GeneratedKeys.Uuid => Guid.CreateVersion7().ToString(),
            _ when places is [var only] => cells[only] ?? "",
            _ when places.All(at => string.IsNullOrEmpty(cells[at])) => "",
            _ => string.Join('/', places.Select(at => Escaped(cells[at] ?? ""))),
        };

    /// <summary>Marks a valid row whose key an earlier row had, and rejects it if keys must be unique.</summary>
    internal ImportedRow Checked(ImportedRow row) =>
        row is { Error: null, Key.Length: > 0 } && Repeats(row.Key)
            ? row with
            {
                RepeatsKey = true,
                Error = options.HasUniqueKeys
                    ? "an earlier row has the same key: for a composite key, list several columns in --key"
                    : null,
            }
            : row;

    /// <summary>Remembers a key, and returns whether an earlier row had it.</summary>
    private bool Repeats(string key)
    {
        if (options.Generated is not null)
        {
            return false;
        }

        var hash = BitConverter.ToUInt128(SHA256.HashData(Encoding.UTF8.GetBytes(key)));
        return options.HasUniqueKeys || _seen.Count < MaxRemembered ? !_seen.Add(hash) : _seen.Contains(hash);
    }

    // Without this, the cells a/b and c would give the same key as a and b/c.
    private static string Escaped(string part) =>
        part.Replace("%", "%25", StringComparison.Ordinal).Replace("/", "%2F", StringComparison.Ordinal);
}
