using System.CommandLine;
using System.Globalization;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl conflict</c>: lists and resolves rows that have concurrent versions.</summary>
internal static class ConflictCommand
{
    private const string Form = "table/key";

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "conflict",
            "Shows and resolves conflicts: concurrent writes to one row of a shared or leaderless table.\n\n"
                + "  raftctl conflict list orders\n"
                + "  raftctl conflict resolve orders/42 --take us"
        )
        {
            List(terminal, globals),
            Show(terminal, globals),
            Resolve(terminal, globals),
            ConflictWatch.Create(terminal, globals),
        };

    /// <summary>Formats a version as tab-separated columns: id, state, time and value.</summary>
    internal static string FormatVersion(RowVersion version) => string.Join('\t', Cells(version));

    private static string[] Cells(RowVersion version) =>
        [
            RowText.Escaped(version.Id),
            StateOf(version.State),
            version.Time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture),
            version.Deleted ? "(removed)" : RowText.Printable(version.Value.GetRawText()),
        ];

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var table = new Argument<string>("table") { Description = "The table." };
        var open = new Option<bool>("--open")
        {
            Description = "Only rows whose conflict awaits a decision, not those resolved automatically.",
        };
        var prefix = new Option<string?>("--prefix") { Description = "Only rows with this key prefix." };
        var command = new Command(
            "list",
            "Lists the conflicts of a table: a line for each version, with the row's key, "
                + "the version's id, state, time and value.\n"
                + "With --json a line for each row."
        )
        {
            table,
            prefix,
            open,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var list = new ListOutput(context, "conflicts", "key", "version", "state", "time", "value");
                    var rows = client.Conflicts.ListWithPrefixAsync(
                        context.Parsed.GetRequiredValue(table),
                        context.Parsed.GetValue(prefix) ?? "",
                        cancellation: context.Cancellation
                    );
                    await foreach (var row in rows)
                    {
                        if (context.Parsed.GetValue(open) && !row.IsOpen)
                        {
                            continue;
                        }

                        await WriteAsync(context, row, list, [RowText.Escaped(row.Key)]);
                        // Stop listing once the output pipe is closed, as by `head`.
                        if (terminal.IsReaderGone())
                        {
                            break;
                        }
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Show(Terminal terminal, GlobalOptions globals)
    {
        var row = Row();
        var command = new Command(
            "show",
            "Shows the versions of a row: one per line, with id, state, time and value. Versions that lost a "
                + "conflict are shown, too."
        )
        {
            row,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (table, key) = Split(context.Parsed.GetRequiredValue(row));
                    if (await FindAsync(context, client, table, key) is not { } found)
                    {
                        return Absent(context, table, key);
                    }

                    var list = new ListOutput(context, "versions", "version", "state", "time", "value");
                    await WriteAsync(context, found, list, before: []);
                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Resolve(Terminal terminal, GlobalOptions globals)
    {
        var row = Row();
        var take = new Option<string?>("--take")
        {
            Description = "Keeps this version. The beginning of its id is enough.",
            HelpName = "id",
        };
        var value = new Option<string?>("--value")
        {
            Description = "Writes the JSON object in this file (also as @file); - is standard input.",
            HelpName = "file",
        };
        var remove = new Option<bool>("--delete") { Description = "Removes the row." };
        var command = new Command(
            "resolve",
            "Replaces the concurrent versions of a row with one version. A version that arrives meanwhile "
                + "becomes a new conflict.\n"
                + "It can also restore a version that lost a conflict."
        )
        {
            row,
            take,
            value,
            remove,
        };
        command.Validators.Add(result =>
        {
            var choices =
                (result.Given(take) is null ? 0 : 1)
                + (result.Given(value) is null ? 0 : 1)
                + (result.Given(remove) ? 1 : 0);
            if (choices != 1)
            {
                result.AddError("Specify the row's new value: --take, or --value, or --delete.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (table, key) = Split(context.Parsed.GetRequiredValue(row));

                    // The row's new value. Null removes the row: with --delete, or when --take chooses a delete.
                    var written = context.Parsed.GetValue(value) is { } file
                        ? await InputValue.ReadObjectFileAsync(terminal, file, "the row", context.Cancellation)
                        : null;
                    if (await FindAsync(context, client, table, key) is not { } found)
                    {
                        return Absent(context, table, key);
                    }

                    if (context.Parsed.GetValue(take) is { } id)
                    {
                        if (found.Find(id) is not { } chosen)
                        {
                            return context.Fail(
                                ExitCodes.NotFound,
                                "no-version",
                                $"'{id}' must be a prefix of exactly one version id",
                                $"The versions are "
                                    + $"{string.Join(", ", found.Versions.Select(static version => version.Id))}."
                            );
                        }

                        written = chosen.Deleted ? null : Encoding.UTF8.GetBytes(chosen.Value.GetRawText());
                    }

                    await client.Conflicts.ResolveAsync(
                        table,
                        found,
                        written is null ? null : (ReadOnlyMemory<byte>?)written,
                        context.Cancellation
                    );
                    context.Outcome = Outcome.Applied;
                    var done = written is null ? "removed" : "written";
                    await context.PrintAsync(new ResolvedLine(table, key, done), CliJson.Readable.ResolvedLine, done);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Prints a row as JSON, or as one line for each version, which starts with the cells <paramref name="before"/>.
    /// </summary>
    private static async Task WriteAsync(CommandContext context, RowConflict row, ListOutput list, string[] before)
    {
        if (context.Json)
        {
            await context.PrintJsonAsync(row, CliJson.Readable.RowConflict);
            return;
        }

        foreach (var version in row.Versions)
        {
            list.Add([.. before, .. Cells(version)]);
        }
    }

    /// <summary>Reads a row's versions, with the losing versions last; null if there is no such row.</summary>
    private static async Task<RowConflict?> FindAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        string key
    )
    {
        if (await client.Conflicts.GetAsync(table, key, context.Cancellation) is not { } found)
        {
            return null;
        }

        // Only the listing returns losing versions. List with the key as the prefix, because the token may be limited
        // to a prefix.
        var listed = client.Conflicts.ListWithPrefixAsync(
            table,
            prefix: key,
            start: key,
            limit: 1,
            cancellation: context.Cancellation
        );
        await foreach (var row in listed)
        {
            return row.Key == key
                ? found with
                {
                    Versions =
                    [
                        .. found.Versions,
                        .. row.Versions.Where(static version => version.State == VersionState.Lost),
                    ],
                }
                : found;
        }

        return found;
    }

    private static int Absent(CommandContext context, string table, string key) =>
        context.Fail(ExitCodes.NotFound, "not-found", $"there is no row '{key}' in {table}");

    private static string StateOf(VersionState state) =>
        state switch
        {
            VersionState.Open => "open",
            VersionState.Lost => "lost",
            _ => "current",
        };

    private static Argument<string> Row()
    {
        var row = new Argument<string>("row") { Description = $"The row, as {Form}: orders/42.", HelpName = Form };
        row.Validators.Add(static result =>
        {
            if (
                result.Tokens is [var word]
                && word.Value.IndexOf('/') is var at
                && (at < 1 || at == word.Value.Length - 1)
            )
            {
                result.AddError($"A row must be specified as {Form}, such as orders/42, not '{word.Value}'.");
            }
        });
        return row;
    }

    /// <summary>A table's name has no slash; a key may have any number.</summary>
    private static (string Table, string Key) Split(string row) =>
        (row[..row.IndexOf('/')], row[(row.IndexOf('/') + 1)..]);
}
