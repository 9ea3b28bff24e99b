using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <content><c>raftctl table ensure</c>, which describes its table by the same options.</content>
internal sealed partial class TableCreateCommand
{
    private readonly Option<string[]> _indexes = IndexOption("--index", "An index");
    private readonly Option<string[]> _unique = IndexOption("--unique", "A unique index");
    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Lists the changes, and makes none." };

    internal static Command Ensure(Terminal terminal, GlobalOptions globals) =>
        new TableCreateCommand().BuildEnsure(terminal, globals);

    private static Option<string[]> IndexOption(string name, string what) =>
        new(name)
        {
            Description = $"{what}, as name:column,column, or as the name of its one column; may be repeated.",
            HelpName = "index",
            Arity = ArgumentArity.OneOrMore,
        };

    private Command BuildEnsure(Terminal terminal, GlobalOptions globals)
    {
        _maxRows.Description =
            "The maximum number of rows of a new table. If an existing table has a lower quota, it is raised.";
        _maxBytes.Description = "Like --max-rows, but for the total size of all keys and values, such as 64MiB.";
        _leaderless.Description = "Creates the table as leaderless if it is new, as in 'table create'.";
        var command = new Command(
            "ensure",
            "Creates a table, or adds the columns and indexes that it lacks.\n\n"
                + "It never drops, narrows or erases, so every deployment may run it, also an older one. It waits "
                + "until the indexes are built."
        )
        {
            _name,
            _columns,
            _indexes,
            _unique,
            _key,
            _maxRows,
            _maxBytes,
            _leaderless,
            _conflicts,
            _definition,
            _dryRun,
        };
        command.Validators.Add(Validate);
        command.SetAction(CommandContext.ClientAction(terminal, globals, EnsureAsync));
        return command;
    }

    private async Task<int> EnsureAsync(CommandContext context, RaftClusterClient client)
    {
        var table = context.Parsed.GetRequiredValue(_name);
        var options = new EnsureOptions { DryRun = context.Parsed.GetValue(_dryRun) };
        foreach (var option in new[] { _indexes, _unique })
        {
            foreach (var parts in (context.Parsed.GetValue(option) ?? []).Select(static text => text.Split(':', 2)))
            {
                var columns = parts[^1].Split(',', StringSplitOptions.TrimEntries);
                if (!options.Indexes.TryAdd(parts[0], new(columns) { Unique = option == _unique }))
                {
                    return context.Fail(ExitCodes.Usage, "usage", $"two indexes have the name '{parts[0]}'");
                }
            }
        }

        var ensuring = context.Parsed.GetValue(_definition) is { } argument
            ? client.Tables.EnsureSchemaAsync(
                table,
                WithoutReport(await ReadDefinitionAsync(context, argument)),
                options,
                context.Cancellation
            )
            : client.Tables.EnsureSchemaAsync(
                table,
                ApplyOptions(context.Parsed, new TableDefinition()),
                options,
                context.Cancellation
            );
        var result = await new ProgressLine(context.Terminal).WhileAsync(
            ensuring,
            static () => "waiting for the table"
        );
        context.Outcome = options.DryRun ? Outcome.NotApplied : Outcome.Applied;
        foreach (var warning in result.Warnings)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {RowText.Printable(warning)}");
        }

        var suffix = options.DryRun ? " (dry run)" : "";
        var lines = result
            .Changes.Select(change => $"{change.Kind.Replace('-', ' ')}: {RowText.Printable(change.Name)}{suffix}")
            .DefaultIfEmpty("unchanged");
        await context.PrintAsync(result, CliJson.Readable.EnsureResult, string.Join(Environment.NewLine, lines));
        return ExitCodes.Ok;
    }
}
