namespace RaftCluster.Shared;

/// <summary>
/// The words of a node's messages that released clients look for, because released nodes send no code that tells these
/// cases apart. They are part of the protocol; the rest of each message may change. Add none: give a new case a code.
/// </summary>
internal static class MatchedPhrases
{
    /// <summary>In <c>durability-timeout</c> and <c>not-caught-up</c>: the wait was for another site.</summary>
    public const string AtSite = "at the site";

    /// <summary>In <c>unauthenticated</c>: the node is a read replica that knows no administrators' token.</summary>
    public const string JoinTokenOption = "--join-token-file";

    /// <summary>In <c>not-caught-up</c>: the TypeScript client then requests a new JWT.</summary>
    public const string UnknownJwtKey = "the JWT's key is unknown";

    /// <summary>At the end of a link's failure: DNS does not know the member's name.</summary>
    public const string Unresolved = "does not resolve";
}
