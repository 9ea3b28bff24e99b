namespace RaftCluster.Cli;

/// <summary>Asks a person before a command removes something that its words do not name.</summary>
internal static class Confirmation
{
    /// <summary>Whether a person at a terminal runs the command, and so can answer a question.</summary>
    internal static bool CanAsk(CommandContext context) =>
        context.Terminal is { IsTyped: true, IsInteractive: true, IsInScript: false } && !context.Json;

    /// <exception cref="DeclinedException">The person did not agree.</exception>
    internal static async Task AskAsync(CommandContext context, string question)
    {
        await context.Terminal.Error.WriteAsync($"{question} [y/N] ");
        using var input = new StreamReader(context.Terminal.In, leaveOpen: true);
        if ((await input.ReadLineAsync(context.Cancellation))?.Trim().ToUpperInvariant() is not ("Y" or "YES"))
        {
            throw new DeclinedException();
        }
    }
}

/// <summary>A person has answered a question with no.</summary>
internal sealed class DeclinedException() : Exception("nothing changed");
