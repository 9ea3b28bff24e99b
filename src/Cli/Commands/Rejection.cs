using RaftCluster.Client;

namespace RaftCluster.Cli;

internal static class Rejection
{
    internal static int Report(CommandContext context, string key, Precondition required, long? current) =>
        context.Fail(
            ExitCodes.PreconditionFailed,
            "precondition-failed",
            current is { } revision
                ? $"'{key}' was last changed at revision {revision}, and {required} was required: nothing changed"
                : $"there is no row '{key}', and {required} was required: nothing changed"
        );
}
