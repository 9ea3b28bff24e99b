using System.CommandLine;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl txn</c>: sends a transaction from a file, and prints the response to standard output.</summary>
internal static class TxnCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var file = new Argument<string>("file")
        {
            Description = "The file with the transaction, a JSON object; '-' for standard input.",
        };
        var command = new Command(
            "txn",
            "Runs several operations atomically, in one revision: those of 'then' if all conditions hold, "
                + "otherwise those of 'else'.\n"
                + "Prints the response, a JSON object. Exit code 3 when the conditions did not hold.\n\n"
                + "  {\"if\":   "
                + "[{\"table\":\"accounts\",\"key\":\"ada\",\"column\":\"balance\",\"op\":\"ge\",\"value\":5}],\n"
                + "   \"then\": "
                + "[{\"op\":\"add\",\"table\":\"accounts\",\"key\":\"ada\",\"column\":\"balance\",\"by\":-5},\n"
                + "            "
                + "{\"op\":\"add\",\"table\":\"accounts\",\"key\":\"ben\",\"column\":\"balance\",\"by\":5}],\n"
                + "   \"else\": [{\"op\":\"get\",\"table\":\"accounts\",\"key\":\"ada\"}]}\n\n"
                + "Operations: put, delete, deleteRange, get, range, patch, add, append. Conditions: revision, "
                + "version, created, exists, value,\n"
                + "or a column's value; op is one of eq, ne, lt, le, gt, ge, and for a column in, prefix, contains.\n"
                + "The default table is kv."
        )
        {
            file,
        };
        var write = new WriteOptionsOf(command, conditions: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(file);
                    var json = await InputValue.ReadObjectFileAsync(
                        terminal,
                        name,
                        "the transaction",
                        context.Cancellation
                    );
                    var result = await client.CommitAsync(json, write.From(context), context.Cancellation);

                    // Record this first, so that a failure to print is not reported as a write that was not applied.
                    context.Outcome = Outcome.Applied;
                    await terminal.Out.WriteLineAsync(Encoding.UTF8.GetString(result.Json.Span));

                    // Accepted is the response with the durability "leader", before the conditions are evaluated.
                    return result.Succeeded || result.Accepted ? ExitCodes.Ok : ExitCodes.PreconditionFailed;
                }
            )
        );
        return command;
    }
}
