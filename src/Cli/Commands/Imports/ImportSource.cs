using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The file or pipe that an import reads.</summary>
/// <param name="name">The file's name; <c>-</c> for standard input.</param>
/// <param name="input">Its bytes. The caller closes this stream.</param>
internal sealed partial class ImportSource(string name, Stream input) : IDisposable
{
    private const int StartBytes = 4 << 10;

    private Spool? _copy;

    internal Stream Stream { get; private set; } = input;

    internal bool CanRewind => (name != "-" || _copy is not null) && Stream.CanSeek;

    /// <summary>Decides between CSV and JSON, for a user who has stated no format.</summary>
    /// <param name="hasOptions">Whether an option was given that CSV takes, such as <c>--key</c>.</param>
    /// <param name="stated">The encoding that <c>--encoding</c> names; null for UTF-8.</param>
    /// <param name="cancellation">Cancels the call.</param>
    internal async Task<bool> IsCsvAsync(bool hasOptions, Encoding? stated, CancellationToken cancellation)
    {
        var extension = Path.GetExtension(name).ToUpperInvariant();
        return extension is not (".JSON" or ".NDJSON" or ".JSONL")
            && (hasOptions || (extension is ".CSV" or ".TSV" && CanRewind))
            && !NoCsv().IsMatch(await PeekAsync(stated ?? Encoding.UTF8, cancellation));
    }

    /// <summary>Copies a pipe, so that it can be read twice.</summary>
    internal async Task MakeRewindableAsync(CommandContext context)
    {
        if (CanRewind)
        {
            return;
        }

        _copy = new Spool();
        Stream = await new ProgressLine(context.Terminal).WhileAsync(
            CopyAsync(_copy),
            static () => "reading the input"
        );

        async Task<Stream> CopyAsync(Spool copy)
        {
            var buffer = new byte[64 << 10];
            while (await Stream.ReadAsync(buffer, context.Cancellation) is > 0 and var count)
            {
                copy.ForWriting().Write(buffer, 0, count);
            }

            copy.Stream.Position = 0;
            return copy.Stream;
        }
    }

    public void Dispose() => _copy?.Dispose();

    /// <summary>Returns the first characters without consuming them.</summary>
    private async Task<string> PeekAsync(Encoding encoding, CancellationToken cancellation)
    {
        var (start, whole) = await Utf8Text.PeekAsync(Stream, StartBytes, cancellation);
        if (CanRewind)
        {
            Stream.Position = 0;
        }
        else
        {
            Stream = whole;
        }

        // The start may end within a character, so this form of the encoding does not throw.
        using var text = TextFile.Open(new MemoryStream(start), Encoding.GetEncoding(encoding.CodePage));
        return await text.ReadToEndAsync(cancellation);
    }

    /// <summary>Matches the start of JSON, a script, Markdown or HTML, but no headings such as [id],[name].</summary>
    [GeneratedRegex(
        @"\A(?>[\s\[]|//.*|/\*(?s:.*?)\*/)*(\{\s*([""}]|/[/*])|\]\s*\z)"
            + @"|\A\s*(\[\s*[""\[\n]|```|<(?i:!doctype|html|\?xml)|(var|let|const) \w+ ?=)",
        RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex NoCsv();
}
