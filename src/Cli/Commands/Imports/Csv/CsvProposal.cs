using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// For <c>--create</c>: finds the narrowest type that all cells of a column fit. A column whose cells suggest different
/// types is text, and one with an empty cell is nullable.
/// </summary>
internal sealed class CsvProposal(int place, string name, CsvValues values, DecimalMark? mark)
{
    private const int MinCodeLength = 4;

    private Column? _column;
    private (long Line, string Text)? _first;
    private (long Line, string Text)? _firstNonNumber;
    private (long Line, string Text)? _firstGrouped;
    private long _numericLead;
    private bool _hasFraction;
    private bool _hasEmpty;
    private bool _hasOnlyQuotedCodes = true;

    /// <summary>Reads a whole file, and returns a table for it.</summary>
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

        // The parts of a combined key stay columns, so that filters can use them.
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
        if (record.Cells[place]?.Trim() is not { Length: > 0 } cell)
        {
            _hasEmpty = true;
            return;
        }

        _first ??= (record.Line, cell);
        _numericLead +=
            CsvNumbers.LooksNumeric(cell) ? 1
            : cell is "NA" or "N/A" or "NaN" or "-" ? 0
            : -1;
        if (_column is not { Type: ColumnType.Text, Format: null })
        {
            var column = values.Propose(name, cell);
            _firstNonNumber ??= column.Type is ColumnType.Number ? null : (record.Line, cell);
            _column = column == (_column ?? column) ? column : new Column(name, ColumnType.Text);
            if (mark is not null)
            {
                var (fraction, group) = mark is DecimalMark.Comma ? (',', '.') : ('.', ',');
                _hasFraction |= cell.Contains(fraction);
                _firstGrouped ??= cell.Contains(group) ? (record.Line, cell) : null;
            }

            _hasOnlyQuotedCodes &=
                record.IsQuoted[place] && cell.Length == _first.Value.Text.Length && cell.All(char.IsAsciiDigit);
        }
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
        else if (_numericLead > 0 && _firstNonNumber is { } odd && !odd.Text.All(char.IsAsciiDigit))
        {
            var advice = values.FitsNumber(odd.Text)
                ? $"add --column '{name}:number{(_hasEmpty ? "?" : "")}'"
                : "see --decimal, --null and --column";
            warnings.Add(
                odd.Line,
                odd.Text,
                $"Therefore the column {name} becomes a string, and compares as text: for a number, {advice}."
            );
        }

        return column with
        {
            Nullable = _hasEmpty,
        };
    }
}
