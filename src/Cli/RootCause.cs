using System.Security.Authentication;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The reason why a node gave no response, in a few words.</summary>
internal static class RootCause
{
    /// <summary>
    /// Returns the innermost exception's message. It stops at a timeout, whose inner exceptions only describe how the
    /// connection was closed.
    /// </summary>
    internal static string Of(Exception failure) =>
        failure switch
        {
            TimeoutException { InnerException: AuthenticationException download } => download.Message,
            TimeoutException or OperationCanceledException => "it did not respond in time",
            _ when LocalTls.IsPlainPort(failure) => LocalTls.PlainPortCause,
            { InnerException: { } inner } => Of(inner),
            _ => failure.Message,
        };
}
