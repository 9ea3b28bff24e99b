using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl append</c>: adds to the end of a value, in one step.</summary>
internal static class AppendCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var key = new Argument<string>("key") { Description = "The row's key." };
        var command = new Command("append", "Appends text to a value. Creates the row if it does not exist.") { key };
        var text = new ValueArgument(command, "text", "The text to add");
        var write = new WriteOptionsOf(command, conditions: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(key);
                    var (bytes, type) = await text.ReadAsync(context);
                    var options = write.From(context) with { ContentType = type };
                    var result = await client.AppendAsync(name, bytes, options, context.Cancellation);
                    return await WriteReport.PutAsync(context, name, options, result, changed: "appended");
                }
            )
        );
        return command;
    }
}
