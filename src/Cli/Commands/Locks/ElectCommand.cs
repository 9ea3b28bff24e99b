using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl elect</c>: runs a command while it is the elected leader, or shows and watches an election.
/// </summary>
internal static class ElectCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var value = new Option<string>("--value")
        {
            Description = "The leader's value for others to read, for instance its address.",
            HelpName = "text",
            Required = true,
        };
        var command = new RunningCommand(
            "elect",
            "Campaigns until elected, runs a command while it leads, and resigns.\n\n"
                + "  raftctl elect scheduler --value 10.0.0.7:80 -- ./scheduler\n\n"
                + "The election is the lock of that name, so 'raftctl lock --help' applies here too. "
                + "The leader's value is\n"
                + "the row 'elections/NAME'.",
            "raftctl elect NAME --value TEXT -- COMMAND"
        )
        {
            name,
            value,
            Leader(terminal, globals),
            Watch(terminal, globals),
        };
        // Adds the options and the command line that "raftctl lock" has too.
        var hold = new HoldOptionsOf(command);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    // Campaign until elected. LockWait warns meanwhile if no node is reachable.
                    var lead = await LockWait.RunAsync(
                        context,
                        client,
                        waitCancellation =>
                            client.Elections.CampaignAsync(
                                context.Parsed.GetRequiredValue(name),
                                context.Parsed.GetRequiredValue(value),
                                hold.From(context.Parsed),
                                waitCancellation
                            )
                    );
                    // Run the user's command while this process leads, and then resign.
                    return await HeldRun.RunAsync(
                        context,
                        new Hold("lead", lead.Fence, lead.ResignAsync, () => lead.TimeLeft, lead.Lost),
                        hold
                    );
                }
            )
        );
        return command;
    }

    private static Command Leader(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("leader", "Prints the leader's value; exit code 1 if there is no leader.") { name };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var election = context.Parsed.GetRequiredValue(name);
                    var leader = await client.Elections.GetLeaderAsync(election, cancellation: context.Cancellation);
                    // With --json, the lack of a leader is printed as a normal result, with the same exit code.
                    if (leader is null && !context.Json)
                    {
                        return context.Fail(
                            ExitCodes.NotFound,
                            "no-leader",
                            $"the election '{election}' has no leader"
                        );
                    }

                    await ShowAsync(context, election, leader);
                    return leader is null ? ExitCodes.NotFound : ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Watch(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command(
            "watch",
            "Prints the leader's value, and each change, until interrupted. "
                + "An empty line means that there is no leader."
        )
        {
            name,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var election = context.Parsed.GetRequiredValue(name);
                    try
                    {
                        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation);
                        await using var leaders = client
                            .Elections.ObserveAsync(election, stop.Token)
                            .GetAsyncEnumerator(stop.Token);
                        while (
                            await LockWait.RunAsync(
                                context,
                                client,
                                async waitCancellation =>
                                {
                                    // The enumerator has its own token, so pass on a cancellation of this wait.
                                    using var ends = waitCancellation.Register(stop.Cancel);
                                    return await leaders.MoveNextAsync();
                                }
                            )
                        )
                        {
                            await ShowAsync(context, election, leaders.Current);
                        }
                    }
                    catch (OperationCanceledException)
                    {
                        // An interrupt is the normal way to end this command.
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Argument<string> Name() => new("name") { Description = "The election's name." };

    private static Task ShowAsync(CommandContext context, string election, ElectedLeader? leader) =>
        context.PrintAsync(
            new ElectedLine(election, leader?.Value, leader?.Revision),
            CliJson.Readable.ElectedLine,
            RowText.ForDisplay(context.Terminal, leader?.Value ?? "")
        );
}
