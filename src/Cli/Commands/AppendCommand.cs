using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl append</c>: adds to the end of a value, in one step.</summary>
internal static class AppendCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var key = new Argument<string>("key") { Description = "The row's key." };
        var text = InputValue.Argument("text", "The text to add");
        var command = new Command("append", "Adds text to the end of a value, and makes a missing row.") { key, text };
        var write = new WriteOptionsOf(command, conditions: false);
        command.SetAction(CommandContext.ClientAction(terminal, globals, async (context, client) =>
        {
            var name = context.Parsed.GetRequiredValue(key);
            var (bytes, type) = await InputValue.ReadAsync(terminal, context.Parsed.GetValue(text) ?? "-", context.Cancellation);
            var done = await client.AppendAsync(name, bytes, write.From(context) with { ContentType = type }, context.Cancellation);
            context.Outcome = Outcome.Applied;
            var line = new PutLine(name, done.Created ? "created" : "appended", done.Revision, done.Version, Replayed: done.Replayed ? true : null);
            await (context.Json
                ? terminal.Out.WriteLineAsync(JsonSerializer.Serialize(line, CliJson.Readable.PutLine))
                : WriteReport.SayAsync(context, $"{line.Result}, revision {done.Revision}, version {done.Version}", done.Replayed));
            return ExitCodes.Ok;
        }));
        return command;
    }
}
