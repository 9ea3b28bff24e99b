using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Why the link (the replication from another site) is stalled, as a code for metrics and programs.</summary>
internal enum LinkReason
{
    /// <summary>
    /// The site was not contacted yet, or something has changed here during a step. The link retries without reporting
    /// it.
    /// </summary>
    Starting,

    /// <summary>It does not respond, or not in time.</summary>
    Unreachable,

    /// <summary>It rejects the request.</summary>
    Refused,

    /// <summary>A different cluster than expected responds.</summary>
    OtherSite,

    /// <summary>Its clock is ahead.</summary>
    Clock,

    /// <summary>A table is not the same on both sides.</summary>
    Definition,

    /// <summary>Its response can't be read.</summary>
    Malformed,

    /// <summary>One of the two sites runs a version that is too old.</summary>
    Version,

    /// <summary>Its certificate is not trusted, or it does not speak TLS.</summary>
    Tls,

    /// <summary>This cluster can't write what it received.</summary>
    Here,
}

/// <summary>The link to another site can't continue now. The link reports the reason and retries.</summary>
internal sealed class LinkException(LinkReason reason, string message) : Exception(message)
{
    public LinkReason Reason => reason;

    /// <summary>Converts any exception from a link's work.</summary>
    public static LinkException Of(Exception fault) =>
        fault switch
        {
            // A LinkException keeps its reason, even if another exception wraps it.
            _ when fault.GetBaseException() is LinkException link => link,
            OutOfMemoryException => new(
                LinkReason.Here,
                "this node has too little memory for the remote site's changes"
            ),
            OperationCanceledException => new(LinkReason.Unreachable, "the remote site does not respond in time"),
            HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => new(
                LinkReason.Tls,
                $"TLS fails: {fault.GetBaseException().Message}"
            ),
            HttpRequestException
            {
                HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
            } => new(LinkReason.Unreachable, $"the remote site can't be reached: {fault.Message}"),
            // The HTTP client does not wrap the error of a connection that is reset just after it was accepted.
            HttpRequestException or IOException or SocketException => new(
                LinkReason.Unreachable,
                $"the connection broke: {fault.GetBaseException().Message}"
            ),
            _ when IsBug(fault) => new(LinkReason.Here, $"internal error: {TaskFailures.ReasonOf(fault)}"),
            _ => new(LinkReason.Malformed, $"the remote site's response can't be read: {fault.Message}"),
        };

    /// <summary>Whether neither the network nor the other site's response explains an exception.</summary>
    public static bool IsBug(Exception fault) =>
        TaskFailures.IsContained(fault)
        && fault.GetBaseException() is not LinkException
        && fault is not (OutOfMemoryException or HttpRequestException or IOException or SocketException)
        && fault is not (JsonException or FormatException or InvalidDataException);

    /// <summary>A reason's name in metrics and responses.</summary>
    public static string NameOf(LinkReason reason) =>
        reason switch
        {
            LinkReason.OtherSite => "other-site",
            _ => reason.ToString().ToLowerInvariant(),
        };
}
