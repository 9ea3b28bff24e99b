using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Infers the type of one CSV column, for <c>import --create</c>: the narrowest that all its cells fit. A column whose
/// cells suggest different types is text, and one with an empty cell is nullable. <see cref="Add"/> gathers the
/// evidence, and <see cref="Decide"/> chooses the type, and warns if the user may have meant another.
/// </summary>
internal sealed class CsvProposal(int cellIndex, string name, CsvValues values, DecimalMark? mark)
{
    private const int MinCodeLength = 4;

    // The type that fits all cells so far; null before the first.
    private Column? _column;
    private bool _hasEmpty;
    private bool _hasFraction;

    // Examples for the warnings: the first cell, the first that is no number, and the first with thousands separators.
    private (long Line, string Text)? _first;
    private (long Line, string Text)? _firstNonNumber;
    private (long Line, string Text)? _firstGrouped;

    // The cells that look like numbers, minus those that don't. Placeholders such as N/A count for neither.
    private long _numericLead;

    // Whether all cells are quoted digits of the same length, as postcodes are.
    private bool _hasOnlyQuotedCodes = true;

    /// <summary>Reads a whole file, and infers all its columns, except those that <c>--column</c> states.</summary>
    internal static async Task<TableDefinition> ReadAsync(
        Stream text,
        CsvOptions options,
        CsvWarnings warnings,
        CancellationToken cancellation
    )
    {
        var file = await CsvFile.OpenAsync(text, columns: null, options, warnings, cancellation);
        var header = file.Header;
        var values = new CsvValues(header.Separator, options);
        if (
            Array.Find(
                options.Columns,
                column => header.Named.All(each => each.Index != header.PlaceOf(column.Name))
            ) is
            { } unknown
        )
        {
            throw header.Error($"lacks the column {CsvFile.Show(unknown.Name)}, which --column names");
        }

        // A single key column is left out. The parts of a combined key stay columns, so that filters can use them.
        var found = (
            from each in header.Named
            let stated = Array.FindLast(options.Columns, column => header.PlaceOf(column.Name) == each.Index)
            where stated is not null || header.Keys.Length != 1 || header.Keys[0] != each.Index
            select (
                Stated: stated is null ? null : stated with { Name = each.Item },
                Proposal: new CsvProposal(each.Index, each.Item, values, options.Mark)
            )
        ).ToList();
        var quotesAll = true;
        await foreach (var record in file.ReadAsync(cancellation).Where(static record => record.Error is null))
        {
            quotesAll = quotesAll && record.Cells.Index().All(cell => cell.Item is null || record.IsQuoted[cell.Index]);
            found.ForEach(each => each.Proposal.Add(record));
        }

        return found.Count > 0
            ? new TableDefinition
            {
                Columns = [.. found.Select(each => each.Stated ?? each.Proposal.Decide(quotesAll, warnings))],
            }
            : throw new InvalidDataException("the file has only keys, so --create finds no columns");
    }

    private void Add(CsvRecord record)
    {
        if (record.Cells[cellIndex]?.Trim() is not { Length: > 0 } cell)
        {
            _hasEmpty = true;
            return;
        }

        _first ??= (record.Line, cell);
        _numericLead +=
            CsvNumbers.LooksNumeric(cell) ? 1
            : cell is "NA" or "N/A" or "NaN" or "-" ? 0
            : -1;
        if (_column is { Type: ColumnType.Text, Format: null })
        {
            // No further cell can change the type.
            return;
        }

        var column = values.Propose(name, cell);
        _firstNonNumber ??= column.Type is ColumnType.Number ? null : (record.Line, cell);
        _column = _column is null || _column == column ? column : new Column(name, ColumnType.Text);
        if (mark is not null)
        {
            var (fraction, group) = mark is DecimalMark.Comma ? (',', '.') : ('.', ',');
            _hasFraction |= cell.Contains(fraction);
            _firstGrouped ??= cell.Contains(group) ? (record.Line, cell) : null;
        }

        _hasOnlyQuotedCodes &=
            record.IsQuoted[cellIndex] && cell.Length == _first.Value.Text.Length && cell.All(char.IsAsciiDigit);
    }

    private Column Decide(bool quotesAll, CsvWarnings warnings)
    {
        var column = _column ?? new Column(name, ColumnType.Text);
        if (
            column.Type is ColumnType.Number
            && _hasOnlyQuotedCodes
            && _first is (var line, { Length: >= MinCodeLength } code)
        )
        {
            // Quotes mark postcodes as text, but say nothing in a file that has them around every cell.
            var (chosen, other) = quotesAll ? ("number", "string") : ("string", "number");
            warnings.Add(
                line,
                code,
                $"{name} has digits in quotes, and becomes a {chosen}: --column '{name}:{other}' changes that."
            );
            column = quotesAll ? column : new Column(name, ColumnType.Text);
        }
        else if (column.Type is ColumnType.Number && !_hasFraction && _firstGrouped is { } grouped)
        {
            // Without a fraction in the column, 702.611.150 may as well be an article number, and 128,256 a list.
            warnings.Add(
                grouped.Line,
                grouped.Text,
                $"{name} becomes a number column, and loses its separators: --column '{name}:string' keeps them."
            );
        }
        else if (_numericLead > 0 && _firstNonNumber is { } nonNumber && !nonNumber.Text.All(char.IsAsciiDigit))
        {
            // Most cells are numbers, so the others may be mistakes.
            var advice = values.FitsNumber(nonNumber.Text)
                ? $"add --column '{name}:number{(_hasEmpty ? "?" : "")}'"
                : "see --decimal, --null and --column";
            warnings.Add(
                nonNumber.Line,
                nonNumber.Text,
                $"Therefore the column {name} becomes a string, and compares as text: for a number, {advice}."
            );
        }

        return column with
        {
            Nullable = _hasEmpty,
        };
    }
}
