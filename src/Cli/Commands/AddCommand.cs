using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl add</c>: atomically adds to a number.</summary>
internal static class AddCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var key = new Argument<string>("key") { Description = "The row's key." };
        var by = new Argument<decimal>("by") { Description = "The amount, such as 1 or -0.5.", CustomParser = Number };
        var table = new Option<string?>("--table")
        {
            Description = "The row's table; with --column.",
            HelpName = "name",
        };
        var column = new Option<string?>("--column") { Description = "The column to add to.", HelpName = "name" };
        var command = new Command(
            "add",
            "Adds to a number, and prints the sum. A missing number counts as 0. The command never adds twice, however "
                + "often it has to be sent.\n\n"
                + "  raftctl add visits 1\n"
                + "  raftctl add ada -5 --table accounts --column balance"
        )
        {
            key,
            by,
            table,
            column,
        };
        var write = new WriteOptionsOf(command, conditions: false);
        command.Validators.Add(result =>
        {
            var hasTable = result.GetResult(table) is not null;
            var hasColumn = result.GetResult(column) is not null;
            if (hasTable != hasColumn)
            {
                result.AddError("--table and --column must be used together.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(key);
                    var row = context.Parsed.GetValue(table) is { } other
                        ? RowAddress.In(other, name)
                        : RowAddress.Kv(name);
                    var amount = context.Parsed.GetRequiredValue(by);
                    return await AddAsync(
                        context,
                        client,
                        row,
                        amount,
                        context.Parsed.GetValue(column),
                        write.From(context)
                    );
                }
            )
        );
        return command;
    }

    /// <summary>Adds in a transaction, and prints the sum.</summary>
    internal static async Task<int> AddAsync(
        CommandContext context,
        RaftClusterClient client,
        RowAddress row,
        decimal amount,
        string? column,
        WriteOptions options
    )
    {
        var (terminal, name) = (context.Terminal, row.Key);
        var adding = row.Add(amount, column);
        TransactionResult result;
        try
        {
            result = await client.Transaction().Then(adding).CommitAsync(options, context.Cancellation);
        }
        catch (RaftClusterException rejected) when (rejected.Code == "conflict" && column is null)
        {
            // For a key of kv, a conflict usually means that its value is not a number.
            return (Failure.Of(rejected)! with { Hint = await HintAsync(context, client, name) }).Report(
                terminal,
                context.Json
            );
        }

        // With --durability leader, the transaction has not been evaluated yet, so there is no sum.
        if (result.Accepted)
        {
            return await WriteReport.PutAsync(context, name, options, new PutResult.Accepted());
        }

        var sum = result.Of(adding);
        context.Outcome = Outcome.Applied;
        if (context.Json)
        {
            var line = new AddLine(
                name,
                RowText.Parsed(Encoding.UTF8.GetBytes(sum.Text)),
                sum.Revision,
                sum.Version,
                Replayed: result.Replayed ? true : null
            );
            await context.PrintJsonAsync(line, CliJson.Readable.AddLine);
        }
        else
        {
            await terminal.Out.WriteLineAsync(sum.Text);
        }

        return ExitCodes.Ok;
    }

    /// <summary>
    /// Returns a hint if the stored number has invisible characters around it, such as echo's newline or an editor's
    /// byte-order mark.
    /// </summary>
    private static async Task<string?> HintAsync(CommandContext context, RaftClusterClient client, string key)
    {
        try
        {
            var text = (await client.GetAsync(key, cancellation: context.Cancellation)).Row?.Text ?? "";
            var number = text.Trim().Trim('\uFEFF');
            return number != text && decimal.TryParse(number, NumberStyles.Float, CultureInfo.InvariantCulture, out _)
                ? $"The value is {number} plus a newline, a space or a byte-order mark (echo adds a newline). "
                    + "Put the number again without it."
                : null;
        }
        catch (RaftClusterException)
        {
            return null;
        }
    }

    internal static decimal Number(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        if (
            !decimal.TryParse(
                text,
                NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint,
                CultureInfo.InvariantCulture,
                out var number
            )
        )
        {
            result.AddError($"'{text}' is not a number; use a value such as 1 or -0.5.");
        }

        return number;
    }
}
