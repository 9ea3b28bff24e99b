using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl get</c>: one row's value to standard output, byte for byte.</summary>
internal static class GetCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var key = new Argument<string>("key") { Description = "The row's key." };
        var command = new Command(
            "get",
            "Prints a value, byte for byte; with --json also its revision, version, lease and time left."
        )
        {
            key,
        };
        var read = new ReadOptionsOf(command, terminal);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                    await GetAsync(
                        context,
                        client,
                        context.Parsed.GetRequiredValue(key),
                        await read.FromAsync(context, client)
                    )
            )
        );
        return command;
    }

    private static async Task<int> GetAsync(
        CommandContext context,
        RaftClusterClient client,
        string key,
        ReadOptions options
    )
    {
        var terminal = context.Terminal;
        var (row, source) = await client.GetAsync(key, options, context.Cancellation);
        if (context.Json)
        {
            var line = row is not null
                ? RowText.Line(row, withValue: true, source)
                : new RowLine(
                    key,
                    Found: false,
                    Value: null,
                    Value64: null,
                    ContentType: null,
                    Revision: null,
                    Created: null,
                    Version: null
                );
            await context.PrintJsonAsync(line, CliJson.Readable.RowLine);
            return row is null ? ExitCodes.NotFound : ExitCodes.Ok;
        }

        if (row is null)
        {
            // A key that looks the same may exist in another Unicode normalization, which the error then mentions.
            var hint = await UnicodeKeyHint.FindAsync(
                key,
                async form => (await client.GetAsync(form, options, context.Cancellation)).Row is not null
            );
            return context.Fail(ExitCodes.NotFound, "not-found", $"there is no row '{key}'", hint);
        }

        await terminal.OutBytes.WriteAsync(row.Value, context.Cancellation);
        if (terminal.IsInteractive && !row.Value.Span.EndsWith("\n"u8))
        {
            // The prompt belongs on a line of its own; a pipe gets the value and nothing else.
            await terminal.OutBytes.WriteAsync("\n"u8.ToArray(), context.Cancellation);
        }

        await terminal.OutBytes.FlushAsync(context.Cancellation);
        await RowText.PrintExpiryAsync(terminal, row);
        return ExitCodes.Ok;
    }
}
