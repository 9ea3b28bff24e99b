namespace RaftCluster.Node.Sites;

/// <summary>Why a link waits, in a word that metrics and programs know.</summary>
internal enum LinkReason
{
    /// <summary>The site was not asked yet.</summary>
    Starting,

    /// <summary>It does not answer, or not in time.</summary>
    Unreachable,

    /// <summary>It refuses the request.</summary>
    Refused,

    /// <summary>Another cluster than expected answers.</summary>
    OtherSite,

    /// <summary>Its clock is ahead.</summary>
    Clock,

    /// <summary>A table is not the same on both sides.</summary>
    Definition,

    /// <summary>What it tells can't be read.</summary>
    Malformed,

    /// <summary>One of the two sites runs a version that is too old.</summary>
    Version,

    /// <summary>Its certificate is not trusted, or it does not speak TLS.</summary>
    Tls,

    /// <summary>This cluster can't write what came.</summary>
    Here,
}

/// <summary>A link can't go on now.</summary>
/// <param name="reason">Why, in a word.</param>
/// <param name="message">Why, as a sentence about the other site.</param>
internal sealed class LinkFault(LinkReason reason, string message) : Exception(message)
{
    /// <summary>Why, in a word.</summary>
    public LinkReason Reason => reason;

    /// <summary>Explains what something on the way threw.</summary>
    public static LinkFault Of(Exception fault) => fault switch
    {
        _ when fault.GetBaseException() is LinkFault link => link,
        OutOfMemoryException => new(LinkReason.Here, "this node has too little memory for its changes"),
        OperationCanceledException => new(LinkReason.Unreachable, "it does not respond in time"),
        HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => new(LinkReason.Tls, $"TLS fails: {fault.GetBaseException().Message}"),
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError } =>
            new(LinkReason.Unreachable, $"it can't be reached: {fault.Message}"),
        HttpRequestException or IOException => new(LinkReason.Unreachable, $"the connection broke: {fault.GetBaseException().Message}"),
        _ => new(LinkReason.Malformed, $"its response can't be read: {fault.Message}"),
    };

    /// <summary>A reason as it is written.</summary>
    public static string NameOf(LinkReason reason) => reason switch
    {
        LinkReason.OtherSite => "other-site",
        _ => reason.ToString().ToLowerInvariant(),
    };
}
