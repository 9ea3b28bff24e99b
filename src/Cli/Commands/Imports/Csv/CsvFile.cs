using System.Runtime.CompilerServices;
using System.Text;
using System.Text.RegularExpressions;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>The cells of a row, one for each heading, or why they can't be read.</summary>
internal readonly record struct CsvRecord(long Line, string?[] Cells, bool[] IsQuoted, string? Error = null);

/// <summary>
/// Reads the records of a CSV file as text, and warns of cells that another program may mean otherwise.
/// </summary>
internal sealed partial class CsvFile(Stream fromHeader, CsvHeader header, CsvOptions options, CsvWarnings warnings)
{
    internal const string NotUtf8 = "is not UTF-8: specify the file's encoding, as in --encoding windows-1252";

    private const int MaxBytesToHeader = 256 << 10;
    private const string StrayQuote =
        "it has a quote in the wrong place: put the cell in quotes, and write each quote in it twice";
    private const string EscapesHint =
        "--escapes backslash reads PostgreSQL's text format, and --escapes none keeps backslashes";

    private readonly bool _mayBeOwnExport = header.Headings.Any(static heading => heading.TrimStart('_') == "key");

    /// <summary>What a cell is to the import. A surplus cell lies beyond the header's last one.</summary>
    private enum Role
    {
        Value,
        Skipped,
        RowNumber,
        Unnamed,
        Surplus,
    }

    internal CsvHeader Header => header;

    /// <summary>Reads UTF-8 up to its header.</summary>
    /// <inheritdoc cref="CsvHeaderSearch.Find"/>
    internal static async Task<CsvFile> OpenAsync(
        Stream text,
        string[]? columns,
        CsvOptions options,
        CsvWarnings warnings,
        CancellationToken cancellation
    )
    {
        var start = new byte[MaxBytesToHeader];
        try
        {
            start = start[..await text.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, cancellation)];
        }
        catch (DecoderFallbackException wrong)
        {
            throw WrongEncoding(wrong);
        }

        try
        {
            // The stream may be a pipe, so put the bytes that were read, from the header on, back in front of it.
            var header = CsvHeaderSearch.Find(start, columns, options, warnings);
            return new CsvFile(new PrefixedStream(start.AsMemory(header.Offset), text), header, options, warnings);
        }
        catch (InvalidDataException noHeader) when (start.AsSpan().TrimStart("[ \t\r\n"u8).StartsWith("{"u8))
        {
            throw new InvalidDataException(
                "the file is JSON, but its name or an option is for CSV: specify --format json",
                noHeader
            );
        }
    }

    /// <summary>Quotes a file's text for a message.</summary>
    internal static string Show(string text) => $"'{RowText.Shortened(RowText.Escaped(text), 100)}'";

    /// <summary>Reads the records below the header, without the empty ones.</summary>
    /// <exception cref="InvalidDataException">Quotes or escapes are in doubt, and so are later rows.</exception>
    internal async IAsyncEnumerable<CsvRecord> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        using var text = new CsvText(fromHeader, header.Separator, options.Escapes);
        using var parser = await text.Parser.FromAsync(text, cancellation);
        long line = header.Line;
        while (true)
        {
            CsvRecord record;
            try
            {
                if (!await parser.MoveNextAsync(cancellation))
                {
                    yield break;
                }

                record = RecordOf(parser.Current, line);
                line = header.Line - 1L + parser.Current.LineNumberToExcl;
            }
            catch (DecoderFallbackException wrong)
            {
                throw WrongEncoding(wrong);
            }
            catch (Exception wrong) when (wrong is FormatException or NotSupportedException)
            {
                var why =
                    wrong is FormatException
                        ? wrong.Message
                        : "it does not end within 16 MiB: check for an unclosed quote";
                throw new InvalidDataException($"The row on line {line} can't be read: {why}", wrong);
            }

            if (record.Error is not null || !record.Cells.All(string.IsNullOrEmpty))
            {
                yield return record;
            }
        }
    }

    private static InvalidDataException WrongEncoding(DecoderFallbackException wrong) =>
        new(
            "--encoding does not match the file: can't decode the bytes "
                + $"{Convert.ToHexString(wrong.BytesUnknown ?? [])}",
            wrong
        );

    private CsvRecord RecordOf(SepReader.Row row, long line)
    {
        if (line == header.Line || !row.Span.ContainsAnyExcept(header.Separator, ' ', '\t'))
        {
            return new CsvRecord(line, [], []);
        }

        var headings = header.Headings;
        var (cells, isQuoted) = (new string?[headings.Length], new bool[headings.Length]);
        string? error = null;
        for (var at = 0; at < row.ColCount; at++)
        {
            var isUtf8 = CsvText.TryDecode(header.IsPadded ? row[at].Span.Trim(' ') : row[at].Span, out var raw);
            var text = TextOf(raw);
            var role = RoleOf(at, text);

            // In a row with too many cells, an unpaired quote was probably meant to enclose a separator.
            var hasStrayQuote = row.ColCount > cells.Length && row[at].Span.Count(CsvText.HiddenQuote) % 2 == 1;
            if (Validate(at, text, role, isUtf8, hasStrayQuote) is { } invalid)
            {
                error ??= invalid;
            }
            else if (role is Role.Value)
            {
                (cells[at], isQuoted[at]) = (IsNull(raw, line) ? null : Unguard(text, line), raw.StartsWith('"'));
            }
            else if (role is Role.RowNumber)
            {
                warnings.Add(
                    line,
                    text,
                    "The first column has no heading, and is left out: --key '#1' makes it the key."
                );
            }
        }

        if (row.ColCount < cells.Length && headings.Skip(row.ColCount).Any(static heading => heading.Length > 0))
        {
            error ??= $"it has {row.ColCount} of the header's {cells.Length} cells";
        }

        if (cells[^1] == headings[^1] && header.Named.All(each => cells[each.Index] == each.Item))
        {
            warnings.Add(line, string.Join(", ", headings), "This line repeats the header, and is read as a row.");
        }

        return new CsvRecord(line, cells, isQuoted, error);
    }

    private string TextOf(string raw) =>
        options.Escapes is CsvEscapes.Backslash
            ? CsvCell.Unescape(raw)
                ?? throw new FormatException(
                    $"{Show(raw)} has a backslash escape that is not valid in PostgreSQL's text format"
                )
            : CsvCell.Unquote(raw, header.Separator) ?? throw new FormatException(StrayQuote);

    // pandas and R number their rows in a first column without a heading.
    private Role RoleOf(int at, string text) =>
        header.Keys.Contains(at) ? Role.Value
        : header.Skipped.Contains(at) ? Role.Skipped
        : at >= header.Headings.Length ? Role.Surplus
        : header.Headings[at].Length > 0 ? Role.Value
        : at == 0 && text.Length > 0 && text.All(char.IsAsciiDigit) ? Role.RowNumber
        : Role.Unnamed;

    /// <summary>Returns why a cell makes its row unreadable, or null.</summary>
    private static string? Validate(int at, string text, Role role, bool isUtf8, bool hasStrayQuote) =>
        role switch
        {
            Role.Skipped => null,
            _ when !isUtf8 => $"it {NotUtf8}",
            _ when hasStrayQuote => StrayQuote,
            Role.Value or Role.RowNumber => null,
            _ when string.IsNullOrWhiteSpace(text) => null,
            Role.Unnamed => $"its cell {at + 1}, {Show(text)}, has no heading: --skip-column '#{at + 1}' leaves it out",
            _ => $"its cell {at + 1}, {Show(text)}, has no heading",
        };

    private bool IsNull(string raw, long line)
    {
        if (options.Nulls.Contains(raw) || raw == (options.Escapes is CsvEscapes.Backslash ? @"\N" : ""))
        {
            return true;
        }

        if (
            options.Escapes is null
            && header.Separator == '\t'
            && raw.Contains('\\')
            && !raw.StartsWith('"')
            && CsvCell.Unescape(raw) is not null
        )
        {
            // C:\new may be a path, but a cell with only \N is hardly text.
            if (raw is @"\N")
            {
                throw new FormatException($@"it has \N: {EscapesHint}");
            }

            warnings.Add(line, raw, $"Backslashes are read as text: {EscapesHint}.");
        }
        else if (raw is @"\N" or "NULL" && options is { Escapes: null, Nulls: [] })
        {
            warnings.Add(line, raw, $"Such cells are read as text: --null '{raw}' makes them null.");
        }

        return false;
    }

    private string Unguard(string text, long line)
    {
        if (options.Guard is not null || !text.StartsWith('\''))
        {
            return CsvCell.Unguard(text, options.Guard ?? CsvGuard.None);
        }

        var cell = !_mayBeOwnExport && QuotedSign().IsMatch(text) ? text : CsvCell.Unguard(text, CsvGuard.Formulas);
        if (cell != text)
        {
            warnings.Add(
                line,
                text,
                "Such cells lose their first apostrophe, which an export puts before formulas: --guard none keeps it."
            );
        }
        else if (CsvCell.Unguard(text, CsvGuard.All) != text)
        {
            warnings.Add(line, text, "Such cells keep their first apostrophe: --guard all removes it.");
        }

        return cell;
    }

    /// <summary>Matches text such as <c>'+' is a sign</c>, whose first apostrophe is one of a pair.</summary>
    [GeneratedRegex(@"^'[=+\-@]+'(\s|\z)")]
    private static partial Regex QuotedSign();
}
