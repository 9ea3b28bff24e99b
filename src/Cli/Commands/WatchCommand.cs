using System.CommandLine;
using System.Globalization;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl watch</c>: follows the change feed, printing one line per change, or one JSON object per transaction.
/// </summary>
internal static class WatchCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var from = new Option<long?>("--from")
        {
            Description = "Starts at this revision; 0 prints all existing rows first. Default: only new changes.",
            HelpName = "revision",
        };
        var table = new Option<string?>("--table") { Description = "Only rows of this table.", HelpName = "name" };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only keys with this prefix.",
            HelpName = "prefix",
        };
        var op = new Option<string?>("--op")
        {
            Description =
                "Only these changes: insert, update, delete, expire, comma separated. An expiry counts as a delete, "
                + "and is printed as one unless the list has expire.",
            HelpName = "list",
        };
        var limit = new Option<long?>("--limit")
        {
            Description = "Exits after this number of transactions.",
            HelpName = "number",
        };
        var command = new Command(
            "watch",
            "Follows changes until interrupted. Prints revision, operation, table, key and value, tab "
                + "separated; with --json one\n"
                + "transaction per line. When its node is lost, it continues at another one. After --timeout without "
                + "a node,\n"
                + "it exits, and standard error says where to continue."
        )
        {
            table,
            prefix,
            op,
            limit,
        };
        var start = new MomentOptionsOf(
            command,
            terminal,
            from,
            new("--since") { Description = "Starts after this time, such as '10m ago' or '2030-01-31 14:04'." }
        );
        command.Validators.Add(result =>
        {
            if (result.Given(from) is < 0)
            {
                result.AddError("--from must be 0 or more.");
            }

            if (result.Given(limit) is < 1)
            {
                result.AddError("--limit must be 1 or more.");
            }

            if (result.Given(op) is { } text && Kinds(text) is null)
            {
                result.AddError($"--op must be a list of insert, update, delete, expire, not '{text}'.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var kinds = context.Parsed.GetValue(op) is { } text ? Kinds(text)! : [];
                    return await FollowAsync(
                        context,
                        client.Follow(
                            new FeedQuery
                            {
                                From = await start.FirstRevisionAsync(context, client),
                                Table = context.Parsed.GetValue(table),
                                Prefix = context.Parsed.GetValue(prefix),
                                Kinds = [.. kinds],
                                Patience = context.Timeout,
                                OnAbsentTable = name =>
                                    terminal.Error.WriteLine(
                                        $"raftctl: there is no table '{name}' yet; waiting for it."
                                    ),
                            }
                        ),
                        context.Parsed.GetValue(limit) ?? long.MaxValue,
                        namesExpiries: kinds.Contains(ChangeKind.Expire)
                    );
                }
            )
        );
        return command;
    }

    private static async Task<int> FollowAsync(CommandContext context, ChangeFeed feed, long limit, bool namesExpiries)
    {
        try
        {
            await foreach (var change in feed.WithCancellation(context.Cancellation))
            {
                await ShowAsync(context, change, namesExpiries);
                // The reader is gone when it has closed the pipe, as "head" does.
                if (--limit == 0 || context.Terminal.IsReaderGone())
                {
                    return ExitCodes.Ok;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // An interrupt is the normal way to end this command.
            await PrintResumePointAsync(context, feed);
        }
        catch (ClusterUnavailableException)
        {
            await PrintResumePointAsync(context, feed);
            throw;
        }

        return ExitCodes.Ok;
    }

    private static async Task ShowAsync(CommandContext context, ChangeEvent change, bool namesExpiries)
    {
        var lines = new StringBuilder();
        if (context.Json)
        {
            lines.AppendLine(Encoding.UTF8.GetString(change.Json.Span));
        }
        else
        {
            foreach (var row in change.Changes)
            {
                // A delete has no row after it, so its line shows the deleted value.
                var value = (row.After ?? row.Before)?.Value ?? default;
                var operation = NameOf(namesExpiries && row.Expired ? ChangeKind.Expire : row.Kind);
                lines.AppendLine(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{change.Revision}\t{operation}\t{row.Table}\t{RowText.Escaped(row.Key)}\t"
                            + $"{RowText.Field(value)}"
                    )
                );
            }
        }

        // Flush after each transaction, because the reader is waiting for it.
        await context.Terminal.Out.WriteAsync(lines);
        await context.Terminal.Out.FlushAsync(context.Cancellation);
    }

    private static async Task PrintResumePointAsync(CommandContext context, ChangeFeed feed)
    {
        if (feed.Next is { } next)
        {
            await context.Terminal.Error.WriteLineAsync(
                string.Create(CultureInfo.InvariantCulture, $"Use --from {next} to resume the watch.")
            );
        }
    }

    /// <summary>Parses the list of <c>--op</c>; null if it has an unknown word.</summary>
    private static List<ChangeKind>? Kinds(string text)
    {
        var kinds = new List<ChangeKind>();
        foreach (var name in text.Split(',', StringSplitOptions.TrimEntries))
        {
            switch (name)
            {
                case "insert":
                    kinds.Add(ChangeKind.Insert);
                    break;
                case "update":
                    kinds.Add(ChangeKind.Update);
                    break;
                case "delete":
                    kinds.Add(ChangeKind.Delete);
                    break;
                case "expire":
                    kinds.Add(ChangeKind.Expire);
                    break;
                default:
                    return null;
            }
        }

        return kinds;
    }

    private static string NameOf(ChangeKind kind) =>
        kind switch
        {
            ChangeKind.Insert => "insert",
            ChangeKind.Update => "update",
            ChangeKind.Delete => "delete",
            ChangeKind.Expire => "expire",
            _ => "snapshot",
        };
}
