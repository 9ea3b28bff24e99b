using System.CommandLine;

namespace RaftCluster.Cli;

internal static class ExitCodesCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command("exit-codes", "Lists the exit codes and their meaning.");
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                async context =>
                {
                    if (context.Json)
                    {
                        ExitCodeLine[] all =
                        [
                            .. ExitCodes.All.Select(known => new ExitCodeLine(known.Code, known.Meaning)),
                        ];
                        await context.PrintJsonAsync(all, CliJson.Readable.ExitCodeLineArray);
                        return ExitCodes.Ok;
                    }

                    // The > marks a column of numbers. A terminal gets the cells as a table, and a pipe gets the lines.
                    var list = new ListOutput(context, "exit codes", ">code", "meaning");
                    foreach (var (code, meaning) in ExitCodes.All)
                    {
                        list.Add([Numbers.Format(code), meaning], line: $"{code, 3}  {meaning}");
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }
}

internal sealed record ExitCodeLine(int Code, string Meaning);
