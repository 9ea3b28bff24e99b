namespace RaftCluster.Cli;

/// <summary>The reason why a node gave no response, in a few words.</summary>
internal static class RootCause
{
    /// <summary>
    /// The innermost message. Below a timeout there is only the runtime's account of how it closed the connection.
    /// </summary>
    internal static string Of(Exception failure) =>
        failure switch
        {
            TimeoutException or OperationCanceledException => "it did not respond in time",
            { InnerException: { } inner } => Of(inner),
            _ => failure.Message,
        };
}
