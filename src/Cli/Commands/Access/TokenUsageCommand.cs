using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl token usage</c>: shows who causes load, on all nodes.</summary>
internal static class TokenUsageCommand
{
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(5);

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "usage",
            "Shows each node's busiest callers: their requests and bytes in the last minute; NDJSON with --json."
        );
        command.SetAction(CommandContext.ClientAction(terminal, globals, RunAsync));
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, RaftClusterClient client)
    {
        var members = (await client.GetStatusAsync(context.Cancellation)).Members;
        var replies = await Task.WhenAll(
            members.Where(static member => member.Url is not null).Select(member => AskAsync(member.Id, member.Url!))
        );
        if (replies.Length > 0 && Array.TrueForAll(replies, static reply => reply.Failure is not null))
        {
            throw replies[0].Failure!;
        }

        foreach (var reply in replies.Where(static reply => reply.Failure is not null))
        {
            await context.Terminal.Error.WriteLineAsync($"{reply.Node} is left out: {reply.Failure!.Message}");
        }

        Print(context, replies.SelectMany(static reply => reply.Lines));
        return ExitCodes.Ok;

        async Task<Reply> AskAsync(string node, Uri url)
        {
            try
            {
                var wait = context.TimeoutOr(_maxWait);
                var callers = await client.GetNodeCallersAsync(url, wait, context.Cancellation);
                return new Reply(node, [.. callers.Select(caller => UsageLine.Of(node, caller))], Failure: null);
            }
            catch (RaftClusterException failure)
            {
                return new Reply(node, [], failure);
            }
        }
    }

    private static void Print(CommandContext context, IEnumerable<UsageLine> lines)
    {
        // A heading that starts with ">" marks a column of numbers.
        var list = new ListOutput(
            context,
            "callers in the last minute",
            "caller",
            "node",
            ">requests",
            ">writeBytes",
            ">readBytes",
            ">open",
            ">refused"
        );
        foreach (var line in lines.OrderByDescending(static line => line.Requests + line.Refused))
        {
            if (context.Json)
            {
                context.Terminal.Out.WriteLine(JsonSerializer.Serialize(line, CliJson.Default.UsageLine));
                continue;
            }

            long[] figures = [line.Requests, line.WriteBytes, line.ReadBytes, line.Open, line.Refused];
            list.Add([
                RowText.Escaped(line.Name),
                line.Node,
                .. figures.Select(static figure => figure.ToString(CultureInfo.InvariantCulture)),
            ]);
        }

        list.End();
    }

    private sealed record Reply(string Node, UsageLine[] Lines, RaftClusterException? Failure);
}

internal sealed record UsageLine(
    string Name,
    string Node,
    long Requests,
    long WriteBytes,
    long ReadBytes,
    long Open,
    long Refused
)
{
    internal static UsageLine Of(string node, CallerUsage caller) =>
        new(caller.Name, node, caller.Requests, caller.WriteBytes, caller.ReadBytes, caller.Open, caller.Refused);
}
