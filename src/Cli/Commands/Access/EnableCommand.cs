using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The commands that enable a token, role or issuer which a restore or a recovery has disabled.</summary>
internal static class EnableCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals, string verb, AccessKind kind)
    {
        var word = WireWords.Of(kind);
        var name = new Argument<string>("name") { Description = $"The {word}'s name." };
        var command = new Command(verb, $"Enables the {word} again after a restore or a recovery has disabled it.")
        {
            name,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var named = context.Parsed.GetRequiredValue(name);
                    return await client.Tokens.EnableAsync(kind, named, context.Cancellation)
                        ? ExitCodes.Ok
                        : context.Fail(ExitCodes.NotFound, "not-found", $"there is no {word} '{named}'");
                }
            )
        );
        return command;
    }
}
