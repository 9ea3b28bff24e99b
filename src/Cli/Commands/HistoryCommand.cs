using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary><c>raftctl history</c> and <c>row history</c>: the versions and deletes of a row, newest first.</summary>
internal static class HistoryCommand
{
    /// <param name="terminal">The command's input and output.</param>
    /// <param name="globals">The options that every command knows.</param>
    /// <param name="table">The table's argument, for <c>row history</c>; null for <c>kv</c>.</param>
    internal static Command Create(Terminal terminal, GlobalOptions globals, Argument<string>? table = null)
    {
        var key = RowCommand.Key();
        var limit = new Option<long?>("--limit")
        {
            Description = "The maximum number of versions to list.",
            HelpName = "versions",
        };
        var command = new Command("history", "Lists a row's versions and deletes with their times, newest first.")
        {
            limit,
        };
        if (table is not null)
        {
            command.Add(table);
        }

        command.Add(key);
        var read = new ReadOptionsOf(command, terminal);
        command.Validators.Add(result =>
        {
            if (result.Given(limit) is < 1)
            {
                result.AddError("--limit must be 1 or more.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                    await ListAsync(
                        context,
                        client.Table(table is null ? "kv" : context.Parsed.GetRequiredValue(table)),
                        context.Parsed.GetRequiredValue(key),
                        await read.FromAsync(context, client),
                        context.Parsed.GetValue(limit)
                    )
            )
        );
        return command;
    }

    private static async Task<int> ListAsync(
        CommandContext context,
        TableClient table,
        string key,
        ReadOptions options,
        long? limit
    )
    {
        var terminal = context.Terminal;
        var page = await table.HistoryPageAsync(key, options, context.Cancellation);
        if (page.Items.Count == 0)
        {
            return context.Fail(ExitCodes.NotFound, "not-found", $"the history has no row '{key}'", EndOf(page));
        }

        var left = limit ?? (terminal.IsInteractive && !context.Json ? Listing.Screenful : long.MaxValue);
        var output = new ListOutput(context, "versions", ">revision", "time", "change", ">version", "value");
        while (true)
        {
            foreach (var item in page.Items.Take((int)Math.Min(left, int.MaxValue)))
            {
                await PrintAsync(context, output, item, isJson: table.Name != "kv");
            }

            left -= page.Items.Count;
            if (left <= 0 || page.Next is null || terminal.IsReaderGone())
            {
                break;
            }

            page = await table.HistoryPageAsync(key, options with { Revision = page.Next }, context.Cancellation);
        }

        output.End();
        var isComplete = left >= 0 && page.Next is null;
        var note =
            isComplete ? EndOf(page)
            : limit is null && left <= 0 ? $"showing the newest {Listing.Screenful} versions; --limit shows more"
            : null;
        if (note is not null)
        {
            await terminal.Error.WriteLineAsync($"note: {note}");
        }

        return ExitCodes.Ok;
    }

    /// <summary>Says where the kept history ends; null if nothing was compacted.</summary>
    private static string? EndOf(HistoryPage page) =>
        page.OldestRevision > 1
            ? FormattableString.Invariant($"the history before revision {page.OldestRevision} was compacted")
            : null;

    private static async Task PrintAsync(CommandContext context, ListOutput output, HistoryItem item, bool isJson)
    {
        var time = item.At is { } at ? TimeText.Of(at.UtcDateTime) : null;
        var value = item.Value?.Value ?? ReadOnlyMemory<byte>.Empty;
        if (context.Json)
        {
            var isText = Utf8.IsValid(value.Span);
            JsonElement? json =
                item.Value is null || !isText ? null
                : isJson ? RowText.Parsed(value)
                : JsonSerializer.SerializeToElement(item.Value.Text, CliJson.Readable.String);
            var line = new HistoryLine(
                item.Revision,
                time,
                WireWords.Of(item.Kind),
                item.Expired ? true : null,
                item.Version,
                json,
                isText ? null : value.ToArray(),
                item.Value?.ContentType,
                item.Lease
            );
            await context.PrintJsonAsync(line, CliJson.Readable.HistoryLine);
            return;
        }

        output.Add([
            item.Revision.ToString(CultureInfo.InvariantCulture),
            time ?? "-",
            item.Expired ? "expire" : WireWords.Of(item.Kind),
            item.Version?.ToString(CultureInfo.InvariantCulture) ?? "-",
            context.Terminal.IsInteractive
                ? RowText.Preview(value, Listing.MaxPreviewLength, isJson)
                : RowText.Field(value),
        ]);
    }
}
