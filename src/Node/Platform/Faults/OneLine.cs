using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Faults;

/// <summary>Joins the lines of an exception's message into one, for logs and error messages.</summary>
internal static class OneLine
{
    public static string Of(Exception exception) => Of(PinnedDirectory.Describe(exception.Message));

    public static string Of(string text) =>
        text.AsSpan().ContainsAny('\r', '\n')
            ? string.Join(
                " | ",
                text.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            )
            : text;
}
