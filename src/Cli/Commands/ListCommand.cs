using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl list</c>: rows in key order, as a table, as tab separated lines, or as NDJSON.</summary>
internal static class ListCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists rows: a table on a terminal, tab separated lines in a pipe, NDJSON with --json."
        );
        var range = new RangeOptionsOf(command);
        var read = new ReadOptionsOf(command, terminal);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var query = range.From(context.Parsed);
                    var options = await read.FromAsync(context, client);
                    // --count prints only the number of rows. asJson is false because the values of kv are bytes.
                    return range.Counts(context.Parsed)
                        ? await Listing.CountAsync(context, client.CountAsync(query, options, context.Cancellation))
                        : await Listing.ShowAsync(
                            context,
                            query,
                            pageQuery => client.ListAsync(pageQuery, options, context.Cancellation),
                            asJson: false
                        );
                }
            )
        );
        return command;
    }
}
