namespace RaftCluster.Cli;

/// <summary>Makes the keys of a file's rows.</summary>
internal sealed class CsvKeys(int[] places, CsvOptions options)
{
    private long _rows;

    /// <summary>Returns a number as a part of a key. pandas writes the id 1 as 1.0 if its column has a gap.</summary>
    internal static string OfNumber(string number) =>
        number.EndsWith(".0", StringComparison.Ordinal) ? number[..^2] : number;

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

    // Without this, the cells a/b and c would give the same key as a and b/c.
    private static string Escaped(string part) =>
        part.Replace("%", "%25", StringComparison.Ordinal).Replace("/", "%2F", StringComparison.Ordinal);
}
