using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl put</c>: writes one row from the command line, standard input or a file.</summary>
internal static class PutCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var key = new Argument<string>("key") { Description = "The row's key." };
        var contentType = new Option<string?>("--content-type")
        {
            Description = "The value's media type. Default for text on the command line: text/plain.",
            HelpName = "type",
        };
        var ttl = new Option<TimeSpan?>("--ttl")
        {
            Description = "The row expires after this time, such as 30s.",
            HelpName = "time",
            CustomParser = result => Durations.ParseAge(result),
        };
        var command = new Command("put", "Writes a row.") { key, contentType };
        var value = new ValueArgument(command, "value", "The value");
        var expiry = new ExpiryOptionsOf(command, ttl);
        var write = new WriteOptionsOf(command);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (bytes, type) = await value.ReadAsync(context);
                    var options = expiry.ApplyTo(write.From(context), context.Parsed) with
                    {
                        ContentType = context.Parsed.GetValue(contentType) ?? type,
                    };
                    var name = context.Parsed.GetRequiredValue(key);
                    return await WriteReport.PutAsync(
                        context,
                        name,
                        options,
                        await client.PutAsync(name, bytes, options, context.Cancellation)
                    );
                }
            )
        );
        return command;
    }
}
