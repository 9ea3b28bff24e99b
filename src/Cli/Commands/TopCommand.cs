using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl top</c>: the slowest requests and the busiest keys of all nodes.</summary>
internal static class TopCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var minutes = new Option<int>("--minutes")
        {
            Description = "The length of the recent period to report on.",
            DefaultValueFactory = _ => 5,
        };
        _ = minutes.AcceptOnlyFromAmong("1", "2", "3", "4", "5");
        var command = new Command(
            "top",
            "Shows the slowest requests and the busiest keys of the last minutes. It needs the role admin."
        )
        {
            minutes,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) => RunAsync(context, client, context.Parsed.GetValue(minutes))
            )
        );
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, RaftClusterClient client, int minutes)
    {
        var top = await client.GetTopAsync(minutes, context.Cancellation);
        foreach (var (node, failure) in top.Missing)
        {
            await context.Terminal.Error.WriteLineAsync(RowText.Printable($"raftctl: {node} is left out: {failure}"));
        }

        if (context.Json)
        {
            await context.PrintJsonAsync(top, CliJson.Default.TopReport);
            return ExitCodes.Ok;
        }

        Print(
            context,
            "slowest",
            "requests",
            [">ms", "at (UTC)", "node", "caller", ">scanned", "status", "request"],
            top.Slowest.Select(CellsOf)
        );
        Print(
            context,
            "busiest",
            "keys",
            [">reads", ">writes", ">scanned", "caller", "table", "key"],
            top.Busiest.Select(CellsOf)
        );
        return ExitCodes.Ok;
    }

    private static string[] CellsOf(SlowRequestInfo request) =>
        [
            request.TookMs.ToString("0.0", CultureInfo.InvariantCulture),
            request.At.UtcDateTime.ToString("T", CultureInfo.InvariantCulture),
            request.ForwardedBy is { } first ? $"{first}>{request.Node}" : request.Node,
            request.Caller ?? request.Address ?? "",
            request.Scanned.ToString(CultureInfo.InvariantCulture),
            request.Status,
            $"{request.Operation} {request.Table} {KeysOf(request.Key, request.Range)} {request.Query}".TrimEnd(' '),
        ];

    private static string[] CellsOf(BusyKeyInfo key) =>
        [
            key.Reads.ToString(CultureInfo.InvariantCulture),
            key.Writes.ToString(CultureInfo.InvariantCulture),
            key.Scanned.ToString(CultureInfo.InvariantCulture),
            key.Caller,
            key.Table,
            KeysOf(key.Key, key.Range),
        ];

    private static string KeysOf(string key, bool isRange) => isRange ? $"{key}*" : key;

    /// <summary>A pipe gets no headings, so each of its lines begins with the name of its list.</summary>
    private static void Print(
        CommandContext context,
        string name,
        string things,
        string[] headings,
        IEnumerable<string[]> rows
    )
    {
        if (context.Terminal.IsInteractive)
        {
            context.Terminal.Out.WriteLine($"The {name} {things}:");
        }

        var list = new ListOutput(context, things, headings);
        foreach (var cells in rows)
        {
            list.Add(cells, string.Join('\t', cells.Select(static cell => RowText.Printable(cell)).Prepend(name)));
        }

        list.End();
    }
}
