using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The options that <c>export</c> and <c>row list</c> share.</summary>
internal sealed class ExportOptionsOf
{
    private readonly Option<Filter[]> _where = new("--where", "-w")
    {
        Description =
            "Only rows that match column:op:value, with op one of eq, ne, lt, le, gt, ge, in (a JSON array), "
            + "prefix, contains (an element of an array). "
            + "With several filters, all must match. Without an index, they read every row of the range.",
        HelpName = "filter",
        CustomParser = static result => [.. result.Tokens.Select(token => FilterOf(result, token.Value))],
        Arity = ArgumentArity.OneOrMore,
    };
    private readonly Option<string?> _index = new("--index")
    {
        Description = "Lists the rows in the order of this index, whose columns the filters then narrow.",
        HelpName = "name",
    };
    private readonly Option<string?> _sort = new("--sort")
    {
        Description = "Sorts the rows by this column. Without an index on it, each page reads every row of the range.",
        HelpName = "column",
    };
    private readonly Option<string[]> _columns = new("--columns")
    {
        Description = "Prints only these columns: names with commas between them, or a JSON array of names.",
        HelpName = "names",
        CustomParser = static result => [.. result.Tokens.SelectMany(token => NamesOf(result, token.Value))],
        Arity = ArgumentArity.OneOrMore,
    };
    private readonly Option<CsvGuard?> _guard = new("--guard")
    {
        Description =
            "For CSV: which text cells are escaped with a leading apostrophe. 'all' also keeps "
            + "spreadsheets from converting text such as 00600. Default: formulas.",
        HelpName = "formulas|all|none",
    };
    private readonly Option<bool> _bom = new("--bom")
    {
        Description = "For CSV: begins with a byte-order mark, for Excel.",
    };
    private readonly ReadOptionsOf _read;
    private readonly QuorumOptionsOf _quorum;

    internal ExportOptionsOf(Command command, Terminal terminal, bool needsValues)
    {
        command.Add(_where);
        command.Add(_index);
        command.Add(_sort);

        // An import of rows with only some columns would erase the others.
        if (!needsValues)
        {
            command.Add(_columns);
        }

        command.Add(_guard);
        command.Add(_bom);
        Range = new RangeOptionsOf(command, needsValues);
        _read = new ReadOptionsOf(command, terminal);
        _quorum = new QuorumOptionsOf(command, writes: false);
    }

    internal RangeOptionsOf Range { get; }

    internal bool HasCsvOptions(CommandResult result) => result.Given(_guard) is not null || result.Given(_bom);

    internal RangeQuery QueryOf(ParseResult parsed) =>
        Range.From(parsed) with
        {
            Where = [.. parsed.GetValue(_where) ?? []],
            Index = parsed.GetValue(_index),
            Sort = parsed.GetValue(_sort),
            Columns = [.. parsed.GetValue(_columns) ?? []],
        };

    internal ExportPlan PlanOf(ParseResult parsed, string table, ExportFormat format) =>
        new(table, QueryOf(parsed), format)
        {
            Guard = parsed.GetValue(_guard) ?? CsvGuard.Formulas,
            HasByteOrderMark = parsed.GetValue(_bom),
        };

    internal async Task<ReadOptions> ReadOptionsAsync(CommandContext context, RaftClusterClient client) =>
        _quorum.ApplyTo(await _read.FromAsync(context, client), context.Parsed);

    private static string[] NamesOf(ArgumentResult result, string text)
    {
        if (!text.StartsWith('['))
        {
            return text.Split(',', StringSplitOptions.TrimEntries);
        }

        try
        {
            using var json = JsonDocument.Parse(text);
            string[] names = [.. json.RootElement.EnumerateArray().Select(static name => name.GetString() ?? "")];
            if (names.Length == 0)
            {
                result.AddError("--columns must name at least one column.");
            }

            return names;
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidOperationException)
        {
            result.AddError($"--columns starts with '[', but is not a JSON array of names: {text}");
            return [];
        }
    }

    private static Filter FilterOf(ArgumentResult result, string text)
    {
        try
        {
            return Filter.Parse(text);
        }
        catch (FormatException wrong)
        {
            result.AddError(wrong.Message);
            return default;
        }
    }
}
