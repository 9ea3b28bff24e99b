using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Gathers the evidence about one CSV column, for <c>import --create</c>. CSV has no types, so beyond
/// <see cref="ColumnProposal"/> it tells codes from numbers, and finds the decimal mark.
/// </summary>
internal sealed partial class CsvProposal(int place, string name, CsvHeader header, CsvOptions options)
{
    private const int MinCodeLength = 4;

    private readonly ColumnProposal _column = new(name);
    private (long Line, string Text)? _firstNumber;

    // The first line that has the column's heading as its cell.
    private long? _headingRepeatedAt;

    // The decimal mark of the first number that fits only one.
    private DecimalMark? _mark;
    private long _withMarks;
    private int _longestInteger;
    private bool _hasAmount;
    private bool _hasCode;
    private bool _hasLooseNumber;
    private bool _hasBareText;
    private bool _hasQuotedJson;
    private bool _hasExportedText;
    private bool _allAreExportedText = true;
    private bool _hasValue;
    private bool _allHavePlus = true;
    private bool _allAreQuotedCodes = true;
    private bool _allAreSerialDates = true;

    private bool IsUnnamed => header.Line.Cells[place].Length == 0;

    private bool IsNumeric => _column.IsMostly(CellKind.Number) && !_hasExportedText && !header.Keys.Contains(place);

    /// <summary>Reads a whole file, and infers its columns, except those that <c>--column</c> states.</summary>
    /// <returns>The table, and the options with what the file shows of its numbers.</returns>
    internal static async Task<(TableDefinition Table, CsvOptions Options)> ReadAsync(
        Stream text,
        TableDefinition? existing,
        CsvOptions options,
        CancellationToken cancellation
    )
    {
        var names = existing is null
            ? null
            : existing.Columns?.Select(static each => each.Name) ?? [CsvReader.WholeRow];
        var file = await CsvFile.OpenAsync(text, names?.ToArray(), options, cancellation);
        var header = file.Header;
        bool IsMissing(Column column) => !header.Named.Any(each => each.Index == header.PlaceOf(column.Name));
        if (Array.Find(options.Columns, IsMissing) is { } unknown)
        {
            throw header.Error($"lacks the column {CsvFile.Show(unknown.Name)}, which --column names");
        }

        // The column that --key names stays, so that filters can use it. An export's keys were no column.
        var found = (
            from each in header.Named
            let stated = Array.FindLast(options.Columns, column => header.PlaceOf(column.Name) == each.Index)
            where stated is not null || options.MakesKeys || header.Keys[0] != each.Index
            select (Name: each.Item, Stated: stated, Proposal: new CsvProposal(each.Index, each.Item, header, options))
        ).ToList();
        var (rows, quotesAll) = (0L, true);
        await foreach (var record in file.ReadAsync(cancellation))
        {
            if (record.Error is null)
            {
                rows++;
                quotesAll =
                    quotesAll
                    && record.Cells.Zip(record.Marks).All(static cell => cell is not (not null, CsvMark.None));
                found.ForEach(each => each.Proposal.Add(record, file.IsExport));
            }
        }

        options = options with
        {
            Numeric = [.. from each in found where each.Stated is null && each.Proposal.IsNumeric select each.Name],
        };
        if (existing is not null)
        {
            return (existing, options);
        }

        // The search for the header has seen only the first lines. Neither a key's name nor numbers confirm it here.
        if (
            options is { HeaderLine: null, Columns: [] } and ({ Generated: not null } or { Key: ['#', ..] })
            && !found.Exists(static each => each.Proposal._column.IsMostly(CellKind.Number))
            && found.Min(static each => each.Proposal._headingRepeatedAt) is { } repeated
        )
        {
            var why = $", because one of its cells recurs on line {repeated}";
            throw new InvalidDataException(CsvHeaderSearch.AsRow(header.Line, why));
        }

        var decided = (
            from each in found
            where each.Stated is not null || !each.Proposal.IsUnnamed || each.Proposal._hasValue
            select (
                each.Proposal,
                Column: each.Stated is { } stated
                    ? stated with
                    {
                        Name = each.Name,
                    }
                    : each.Proposal.Decide(rows, quotesAll)
            )
        ).ToList();
        if (decided.Count == 0)
        {
            throw new InvalidDataException("the file has only keys, so --create finds no columns");
        }

        var numbers = decided.FindAll(static each => each.Column.Type is ColumnType.Number);
        DecimalMark[] shown = [.. numbers.Select(static each => each.Proposal._mark).OfType<DecimalMark>().Distinct()];
        return (
            new TableDefinition { Columns = [.. decided.Select(static each => each.Column)] },
            options with
            {
                Marks = numbers.ToDictionary(static each => each.Column.Name, each => each.Proposal.MarkAmong(shown)),
            }
        );
    }

    /// <summary>What a trimmed cell looks like.</summary>
    internal static CellKind KindOf(string cell, bool hasZone = false) =>
        cell switch
        {
            _ when CsvNumbers.LooksNumeric(cell) => CellKind.Number,
            _ when bool.TryParse(cell, out _) => CellKind.Boolean,
            ['{', ..] when CsvValues.KindOf(cell) is JsonTokenType.StartObject => CellKind.Object,
            ['[', ..] when CsvValues.KindOf(cell) is JsonTokenType.StartArray => CellKind.Array,
            _ when hasZone && CsvTimes.LooksLikeTime(cell) => CellKind.Time,
            _ => ColumnProposal.KindOf(cell),
        };

    private void Add(CsvRecord record, bool isExport)
    {
        var (isQuoted, isGuarded) = (record.Marks[place] is CsvMark.Quotes, record.Marks[place] is CsvMark.Guard);
        var isText = isGuarded || (isExport && isQuoted);
        if (record.Cells[place]?.Trim() is not { } cell || (cell.Length == 0 && !isText))
        {
            return;
        }

        // JSON and 1,234 have quotes in every file. Such a number is text only if the column's other cells are too.
        var kind = KindOf(cell, options.Zone is not null);
        _allAreExportedText &= isText;
        var needsQuotes = kind is CellKind.Object or CellKind.Array || cell.Contains(header.Line.Separator);
        if (isGuarded || (isText && !needsQuotes))
        {
            (kind, _hasExportedText) = (CellKind.Text, true);
        }

        _hasValue = true;
        _column.Add(kind);
        _headingRepeatedAt ??= cell == header.Line.Cells[place] ? record.Line : null;
        if (kind is CellKind.Number)
        {
            AddNumber(cell, record);
        }
        else if (kind is not CellKind.Marker)
        {
            _hasBareText |= !isText && kind is CellKind.Text or CellKind.Time;

            // An export quotes text that looks like JSON only in a column of the type any.
            _hasQuotedJson |= !options.MakesKeys && !isGuarded && cell is ['"', ..] && QuotedJson().IsMatch(cell);
        }
    }

    private void AddNumber(string cell, CsvRecord record)
    {
        var first = (_firstNumber ??= (record.Line, cell)).Text;
        var isInteger = !cell.AsSpan().TrimStart("+-").ContainsAnyExceptInRange('0', '9');
        _hasCode |=
            (cell is ['0', >= '0' and <= '9', ..] && !cell.AsSpan().ContainsAny('.', ','))
            || (isInteger && cell is ['+', ..] && cell.Length > 7);
        _hasLooseNumber = _hasLooseNumber || !CsvNumbers.IsJson(cell);
        _allHavePlus &= isInteger && cell[0] == '+';
        _allAreQuotedCodes &= isInteger && record.Marks[place] is not CsvMark.None && cell.Length == first.Length;
        _allAreSerialDates = _allAreSerialDates && SerialDate().IsMatch(cell);
        if (isInteger)
        {
            _longestInteger = Math.Max(_longestInteger, cell.AsSpan().TrimStart('-').Length);
        }
        else if (cell.AsSpan().ContainsAny('.', ','))
        {
            _withMarks++;
            _mark ??= CsvNumbers.MarkOf(cell);
            _hasAmount = _hasAmount || !Triples().IsMatch(cell);
        }
    }

    private Column Decide(long rows, bool quotesAll)
    {
        // Quotes mark postcodes as text, but say nothing in a file that has them around every cell.
        var isQuotedCode = _allAreQuotedCodes && !quotesAll && _firstNumber?.Text.Length >= MinCodeLength;
        var isCode = _hasCode || isQuotedCode || (_firstNumber is not null && (_allHavePlus || _allAreExportedText));
        var isKey = header.Keys.Contains(place);
        var kind = _column.Kind() switch
        {
            _ when _hasQuotedJson => CellKind.Any,
            _ when isCode || !_hasValue => CellKind.Text,

            // An export marks all text in a column of the type any.
            CellKind.Number when _hasExportedText && !_hasBareText && !_hasLooseNumber => CellKind.Any,

            // Keys such as 7 and C7 are codes. In another column, the check of the file names the first word.
            CellKind.Number when isKey && _column.IsMixed => CellKind.Text,
            CellKind.Any when _hasBareText || _hasLooseNumber => CellKind.Text,
            var other => other,
        };

        // The values alone are no evidence: salaries and postcodes have five digits too.
        if (
            kind is CellKind.Number
            && _allAreSerialDates
            && DateName().IsMatch(name)
            && _firstNumber is var (line, day)
        )
        {
            throw new InvalidDataException(
                $"line {line} has {CsvFile.Show(day)}, which may be a spreadsheet's serial date: save the column "
                    + $"formatted as dates, or specify --column {CsvFile.Show(name + ":number")}"
            );
        }

        // A later write has its key anyway, and need not repeat it.
        var column = _column.ColumnOf(kind, rows);
        return column with { Nullable = column.Nullable || isKey };
    }

    /// <summary>The column's decimal mark, given those that the file shows; null if it stays in doubt.</summary>
    private DecimalMark? MarkAmong(DecimalMark[] shown)
    {
        // Groups of three digits alone may be lists or article numbers, and so may 91,267 beside 40760.
        var mayBeGrouped = _hasAmount && _longestInteger <= 3;
        var mark = shown switch
        {
            _ when _hasAmount && _mark is not null => _mark,
            [var only] when mayBeGrouped => only,

            // Fractions would not all have three digits while other numbers have none.
            [] when mayBeGrouped && _longestInteger > 0 && _withMarks >= 3 && header.Line.Separator == ',' =>
                DecimalMark.Point,
            _ => null,
        };

        // Between other separators, 2,5 is as likely a list.
        return mark is DecimalMark.Point || header.Line.Separator == ';' ? mark : null;
    }

    [GeneratedRegex("""^"(true|false|null|-?[0-9][0-9.eE+-]*|\[.*\]|\{.*\}|\\".*")"\z""")]
    private static partial Regex QuotedJson();

    [GeneratedRegex(@"^[0-9]{3}([.,][0-9]{3})+\z")]
    private static partial Regex Triples();

    /// <summary>Matches the days from 1927 to 2091, with or without a time of day.</summary>
    [GeneratedRegex(@"^[1-6][0-9]{4}([.,][0-9]+)?\z")]
    private static partial Regex SerialDate();

    /// <summary>Matches a name such as <c>date</c>, <c>start_date</c>, <c>paidAt</c> or <c>Lieferdatum</c>.</summary>
    [GeneratedRegex(
        @"(?i:^date[ _]of|((?<![a-z])((start|end|due|birth)?date|day|datetime|timestamp|born|dob"
            + @"|created|updated|joined)|datum|dato|fecha|birthday|[ _](at|on))\z)|[a-z](Date|At)\z",
        RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex DateName();
}
