using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl whoami</c>: shows the name and the rights of the caller's token or JWT.</summary>
internal static class WhoAmICommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command("whoami", "Shows the name and the rights of your token or JWT.");
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var caller = await client.WhoAmIAsync(context.Cancellation);
                    await context.PrintAsync(
                        caller,
                        CliJson.Readable.CallerIdentity,
                        string.Join('\n', LinesOf(caller).Select(static line => RowText.Printable(line)))
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static IEnumerable<string> LinesOf(CallerIdentity caller)
    {
        yield return $"name:    {(caller.Name.Length == 0 ? "none; the node requires no token" : caller.Name)}";
        if (caller.Expires is { } end)
        {
            yield return string.Create(CultureInfo.InvariantCulture, $"expires: {end.UtcDateTime:s}Z");
        }

        foreach (var right in caller.Rights.Select(Describe).DefaultIfEmpty("nothing"))
        {
            yield return $"may:     {right}";
        }

        // The values in a JWT's claims that gave no scope, each with the reason.
        foreach (var note in caller.Ignored)
        {
            yield return $"ignored: {note}";
        }
    }

    private static string Describe(CallerRight right) =>
        WireWords.Of(right.Role) + (right.On is { } rows ? $" on {string.Join(' ', rows)}" : "");
}
