namespace RaftCluster.Cli;

/// <summary>
/// Prints each doubt about a file once, with its first example, although the file is read several times.
/// </summary>
internal sealed class CsvWarnings(TextWriter output)
{
    private readonly HashSet<string> _printed = [];

    internal void Add(long line, string text, string doubt)
    {
        if (_printed.Add(doubt))
        {
            output.WriteLine($"warning: line {line} has {CsvFile.Show(text)}. {RowText.Printable(doubt)}");
        }
    }
}
