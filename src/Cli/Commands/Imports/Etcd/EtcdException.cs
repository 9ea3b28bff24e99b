using System.Security.Authentication;
using Grpc.Core;

namespace RaftCluster.Cli;

internal sealed class EtcdException(
    int exitCode,
    string code,
    string message,
    string? hint = null,
    Exception? cause = null
) : Exception(message, cause)
{
    internal Failure Failure => Failure.Of(exitCode, code, Message, hint);

    /// <summary>Converts a server's gRPC error.</summary>
    /// <param name="server">The server.</param>
    /// <param name="failed">The response.</param>
    internal static EtcdException Of(string server, RpcException failed)
    {
        if (IsUntrusted(failed))
        {
            return new(
                ExitCodes.Unavailable,
                "distrusted",
                $"{server} presented a certificate that is not trusted: {failed.Status.Detail}",
                "Set ETCDCTL_CACERT to the file of the CA that signed it.",
                failed
            );
        }

        var reason = failed.Status.Detail is { Length: > 0 } detail ? detail : failed.StatusCode.ToString();
        return failed.StatusCode switch
        {
            StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Internal => new(
                ExitCodes.Unavailable,
                "unavailable",
                $"{server} does not respond: {reason}",
                "Run the command again to resume.",
                failed
            ),
            StatusCode.Unauthenticated or StatusCode.PermissionDenied => new(
                ExitCodes.Rejected,
                "forbidden",
                $"{server} rejects the request: {reason}",
                cause: failed
            ),
            _ => new(ExitCodes.Rejected, "refused", $"{server} rejects the request: {reason}", cause: failed),
        };
    }

    /// <summary>Whether the server's certificate is not trusted, so that a retry can't help.</summary>
    internal static bool IsUntrusted(RpcException failed)
    {
        for (var cause = failed.Status.DebugException; cause is not null; cause = cause.InnerException)
        {
            if (cause is AuthenticationException)
            {
                return true;
            }
        }

        return false;
    }
}

/// <summary>The import missed changes, so both clusters have to be compared again.</summary>
internal sealed class ResyncRequiredException(string why) : Exception(why);
