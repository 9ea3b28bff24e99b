using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Where a request for a row must go: to the row's home, the one site that may write it, as far as this site knows.
/// </summary>
/// <param name="Key">The row's key; empty if it is yet to be generated.</param>
/// <param name="DefinitionRevision">The revision of the table definition that this route comes from.</param>
internal sealed record HomeRoute(string Table, byte[] Key, long DefinitionRevision)
{
    /// <summary>The home, if it is another site; null when it is this site, or no site can write the row.</summary>
    public SiteRow? RemoteHome { get; init; }

    /// <summary>Why no site can write it now; null when one can.</summary>
    public Problem? Rejection { get; init; }

    /// <summary>Whether this site is the home, but must first catch up with the other sites.</summary>
    public bool IsCatchingUp { get; init; }

    /// <summary>Whether this site writes it.</summary>
    public bool IsLocal => RemoteHome is null && Rejection is null;
}
