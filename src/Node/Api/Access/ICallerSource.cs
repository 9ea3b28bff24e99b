namespace RaftCluster.Node.Api;

/// <summary>Identifies callers whose bearer tokens others have issued, such as JWTs.</summary>
internal interface ICallerSource
{
    /// <summary>Checks a token against the local rows, without waiting. Returns null unless it is accepted.</summary>
    /// <param name="grace">How long after its expiry it is accepted.</param>
    Caller? Find(ReadOnlySpan<char> token, TimeSpan grace);

    /// <summary>Whether this source decides about a token that nobody has accepted.</summary>
    /// <param name="mayBeNamed">Whether it also has the form of the cluster's own tokens, NAME.SECRET.</param>
    bool Recognizes(string token, bool mayBeNamed);

    /// <summary>Checks a token that it recognizes, against the newest rows.</summary>
    /// <returns>The caller, or the reason why there is none.</returns>
    ValueTask<(Caller? Caller, Problem? Problem)> FindNewestAsync(string token);

    /// <summary>Improves the message for an unknown token, if its client may have meant it for this source.</summary>
    string ExplainUnknown(string token, string message);
}
