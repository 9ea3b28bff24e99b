using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal sealed class CsvOptionsOf
{
    private readonly Option<string?> _key = Of<string?>(
        "--key",
        "column",
        "The column or JSON field with the keys, or several, such as year,month. In CSV, '#1' is the first column, "
            + "and the default is key."
    );
    private readonly Option<GeneratedKeys?> _generated = Of<GeneratedKeys?>(
        "--generate-keys",
        "number|uuid",
        "Gives each row its number in the file as its key, or a new UUID."
    );
    private readonly Option<bool> _lastWins = Of<bool>(
        "--last-wins",
        null,
        "Keeps the last row of a repeated key, which otherwise stops the import."
    );
    private readonly Option<bool> _create = Of<bool>(
        "--create",
        null,
        "Creates the table if it is missing, with columns that fit the file."
    );
    private readonly Option<Column[]> _columns = Of<Column[]>(
        "--column",
        "name:type",
        "The type that --create gives a column. It may be repeated."
    );
    private readonly Option<string[]> _skipped = Of<string[]>(
        "--skip-column",
        "column",
        "Leaves a column or JSON field out. It may be repeated."
    );
    private readonly Option<bool> _replace = Of<bool>(
        "--replace",
        null,
        "Resets the columns that the file lacks, in the rows that it overwrites."
    );
    private readonly Option<string?> _encoding = Of<string?>(
        "--encoding",
        "name",
        "The encoding, such as windows-1252. Default: UTF-8 or UTF-16."
    );
    private readonly Option<int?> _header = Of<int?>(
        "--header-line",
        "line",
        "For CSV: the line number of the header, or 0 if there is none. Every line below it is a row."
    );
    private readonly Option<string?> _separator = Of<string?>(
        "--separator",
        "sign",
        "For CSV: the delimiter character, or 'tab'."
    );
    private readonly Option<CsvEscapes?> _escapes = Of<CsvEscapes?>(
        "--escapes",
        "backslash|literal|none",
        @"For CSV: backslash reads PostgreSQL's text format, with \N and \n and without quotes. "
            + "literal takes quotes and backslashes as text."
    );
    private readonly Option<CsvGuard?> _guard = Of<CsvGuard?>(
        "--guard",
        "formulas|all|none",
        "For CSV: which cells the export escaped with a leading apostrophe, which the import removes. "
            + "Default: formulas in a file with the heading key, and otherwise none."
    );
    private readonly Option<string[]> _nulls = Of<string[]>(
        "--null",
        "text",
        "For CSV: a word that counts as an empty cell, such as unknown. It may be repeated."
    );
    private readonly Option<DecimalMark?> _mark = Of<DecimalMark?>(
        "--decimal",
        "point|comma",
        "For CSV: whether numbers have a decimal point or comma. Thousands may then be separated."
    );
    private readonly Option<string?> _zone = Of<string?>(
        "--time-zone",
        "zone",
        "For CSV: the zone of times without an offset: UTC, +01:00 or Europe/Oslo."
    );
    private readonly Option<DateOrder?> _order = Of<DateOrder?>(
        "--date-order",
        "dmy|mdy",
        "For CSV: whether 01/02/2027 begins with its day or its month."
    );

    internal CsvOptionsOf(Command command)
    {
        _columns.CustomParser = static result =>
            [.. result.Tokens.Select(token => ColumnText.Parse(result, token.Value))];
        Array.ForEach(All, command.Add);
        command.Validators.Add(result =>
        {
            bool Has(Option option) => result.GetResult(option) is { Implicit: false };
            var error =
                Has(_key) && Has(_generated) ? "--key and --generate-keys can't be used together."
                : Has(_columns) && !Has(_create) ? "--column requires --create."
                : Has(_order) && !Has(_zone) ? "--date-order requires --time-zone."
                : result.Given(_header) < 0 ? "--header-line must be 0 or more."
                : null;
            if (error is not null)
            {
                result.AddError(error);
            }
        });
    }

    internal Option[] All =>
        [_key, _generated, _lastWins, _create, _columns, _skipped, _replace, _encoding, .. OnlyForCsv];

    private Option[] OnlyForCsv => [_header, _separator, _escapes, _guard, _nulls, _mark, _zone, _order];

    /// <summary>The first of these options that is in effect; null for none.</summary>
    internal Option? FirstIn(CommandResult result, bool onlyForCsv = false) =>
        Array.Find(
            onlyForCsv ? OnlyForCsv : All,
            option => option is Option<bool> flag ? result.Given(flag) : result.GetResult(option) is { Implicit: false }
        );

    internal bool LastWins(CommandResult result) => result.Given(_lastWins);

    internal bool MakesKeys(CommandResult result) =>
        result.GetResult(_key) is not null || result.GetResult(_generated) is not null;

    /// <exception cref="ArgumentException">An encoding, a separator or a zone is unknown.</exception>
    internal CsvOptions From(ParseResult parsed) =>
        new()
        {
            Key = parsed.GetValue(_key),
            Generated = parsed.GetValue(_generated),
            LastWins = parsed.GetValue(_lastWins),
            Creates = parsed.GetValue(_create),
            Columns = parsed.GetValue(_columns) ?? [],
            Skipped = parsed.GetValue(_skipped) ?? [],
            Replaces = parsed.GetValue(_replace),
            Encoding = parsed.GetValue(_encoding) is { } name ? EncodingOf(name) : null,
            HeaderLine = parsed.GetValue(_header),
            Separator = parsed.GetValue(_separator)?.ToUpperInvariant() switch
            {
                null => null,
                "TAB" or "\\T" or "\t" => '\t',
                [>= ' ' and <= '~' and not ('"' or '#') and var sign] when !char.IsAsciiLetterOrDigit(sign) => sign,
                _ => throw new ArgumentException("--separator must be one character, such as ';', or 'tab'."),
            },
            Escapes = parsed.GetValue(_escapes),
            Guard = parsed.GetValue(_guard),
            Nulls = parsed.GetValue(_nulls) ?? [],
            Mark = parsed.GetValue(_mark),
            Zone = parsed.GetValue(_zone) is { } zone ? ZoneOf(zone) : null,
            DateOrder = parsed.GetValue(_order),
        };

    private static Option<T> Of<T>(string name, string? value, string description) =>
        new(name) { Description = description, HelpName = value };

    private static Encoding? EncodingOf(string name)
    {
        var (encoder, decoder) = (EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback);
        Encoding.RegisterProvider(CodePagesEncodingProvider.Instance);
        try
        {
            return name.ToUpperInvariant().Replace("-", "", StringComparison.Ordinal) switch
            {
                "UTF8" or "UTF8SIG" => null,
                // Files that are called Latin-1 often have Windows' euro sign and quotes in place of control codes.
                "LATIN1" or "ISO88591" => Encoding.GetEncoding(1252, encoder, decoder),
                ['C', 'P', .. var digits] when int.TryParse(digits, CultureInfo.InvariantCulture, out var page) =>
                    Encoding.GetEncoding(page, encoder, decoder),
                _ => Encoding.GetEncoding(name, encoder, decoder),
            };
        }
        catch (Exception unknown) when (unknown is ArgumentException or NotSupportedException)
        {
            throw new ArgumentException(
                $"--encoding takes a name such as windows-1252, cp850, macintosh or shift_jis, and not '{name}'.",
                unknown
            );
        }
    }

    private static TimeZoneInfo ZoneOf(string name) =>
        DateTimeOffset.TryParseExact(
            name,
            ["zzz", "zz"],
            CultureInfo.InvariantCulture,
            DateTimeStyles.None,
            out var time
        )
            ? TimeZoneInfo.CreateCustomTimeZone(name, time.Offset, name, name)
            : NamedTimeZone.Find(name);
}
