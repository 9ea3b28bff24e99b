using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary><c>raftctl export</c>: writes the rows of a table to a file or to standard output.</summary>
internal static class ExportCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var table = new Argument<string>("table") { Description = "The table, or kv for the keys and values." };
        var file = new Argument<string?>("file")
        {
            Description = "A new file, which gets this name only when it is complete. Default: standard output.",
            Arity = ArgumentArity.ZeroOrOne,
            Validators = { OutputPath.Check },
        };
        var format = new Option<ExportFormat?>("--format")
        {
            Description =
                "CSV, a JSON array, a JSON object on each line, or a workbook for a spreadsheet. "
                + "Default: the file's extension, or ndjson.",
            HelpName = "csv|json|ndjson|xlsx",
        };
        var command = new Command(
            "export",
            "Exports the rows of a table as of one revision: as JSON or CSV, which 'import' reads, or as a workbook."
        )
        {
            table,
            file,
            format,
        };
        var shared = new ExportOptionsOf(command, terminal, needsValues: true);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var path = context.Parsed.GetValue(file) is { } named and not "-" ? named : null;
                    var chosen = context.Parsed.GetValue(format) ?? FormatOf(path);
                    if (chosen is not ExportFormat.Csv && shared.HasCsvOptions(context.Parsed.CommandResult))
                    {
                        throw new ArgumentException("--guard and --bom apply only to CSV.");
                    }

                    if (chosen is ExportFormat.Xlsx && path is null)
                    {
                        throw new ArgumentException("A workbook needs a file: specify one, such as rows.xlsx.");
                    }

                    var plan = shared.PlanOf(context.Parsed, context.Parsed.GetRequiredValue(table), chosen);
                    var export = new TableExport(context, client, plan);
                    try
                    {
                        return await RunAsync(context, export, await shared.ReadOptionsAsync(context, client), path);
                    }
                    catch (Exception failed) when (FailureOf(failed) is { } failure)
                    {
                        return failure.Report(terminal, context.Json);
                    }
                }
            )
        );
        return command;
    }

    private static ExportFormat FormatOf(string? path) =>
        Path.GetExtension(path)?.ToUpperInvariant() switch
        {
            ".CSV" => ExportFormat.Csv,
            ".XLSX" => ExportFormat.Xlsx,
            ".JSON" => ExportFormat.Json,
            null or "" or ".NDJSON" or ".JSONL" => ExportFormat.Ndjson,
            _ => throw new ArgumentException($"Specify --format csv, json, ndjson or xlsx for the file {path}."),
        };

    private static async Task<int> RunAsync(
        CommandContext context,
        TableExport export,
        ReadOptions options,
        string? path
    )
    {
        if (Path.Exists(path))
        {
            return context.Fail(
                ExitCodes.Local,
                "exists",
                $"{path} already exists",
                "Remove it, or specify another file."
            );
        }

        await using var file = path is null ? null : SavedFile.Begin(path);
        var result = await export.WriteAsync(options, file?.Stream);
        if (file is not null)
        {
            await file.SaveAsync(overwrites: false);
        }

        // Without a file, standard output has the rows and nothing else.
        await (file is null ? context.Terminal.Error : context.Terminal.Out).WriteLineAsync(
            context.Json ? JsonSerializer.Serialize(result, CliJson.Default.ExportLine) : Describe(result)
        );
        return ExitCodes.Ok;
    }

    private static string Describe(ExportLine result) =>
        $"{Plural.Of(result.Exported, "row")} exported"
        + (
            result.Revision is { } revision
                ? $" at revision {revision}"
                : " from a leaderless table, which has no snapshot: writes during the export may be missing"
        )
        + (result.Expiring is { } expiring ? $"; {expiring} will expire, and the export has their time left" : "")
        + (
            result.Leased is { } leased
                ? $"; no leader reported the time left of {leased} with a lease, so an import needs --with-leased"
                : ""
        )
        + (
            result.Conflicting is { } conflicting
                ? $"; {conflicting} had conflicting versions, and the export has only the one that a read shows"
                : ""
        );

    /// <summary>The failure for an error that needs advice specific to an export; null for any other one.</summary>
    private static Failure? FailureOf(Exception failed) =>
        failed switch
        {
            OperationCanceledException => new(
                ExitCodes.Interrupted,
                "interrupted",
                "the export was interrupted",
                Hint: null
            ),
            RaftClusterException { Code: "compacted" } => Failure.Of(failed)! with
            {
                Hint =
                    "Export a newer revision. If the history is compacted during each export, raise the nodes' "
                    + "--keep-history or --keep-revisions, or the table's history.",
            },
            RaftClusterException { Code: "forbidden" } => Failure.Of(failed)! with
            {
                Hint = "If the token is limited to a key prefix, add --prefix. 'raftctl whoami' shows its scope.",
            },
            _ => null,
        };
}
