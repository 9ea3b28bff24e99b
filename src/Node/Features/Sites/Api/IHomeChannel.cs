using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The protocol-specific part of <see cref="HomeWrite"/>, which forwards a client's write to the row's home (the one
/// site that may write it). It sends that request to other sites, and writes the response to the client.
/// </summary>
/// <remarks>
/// Each site has its own revisions and lease ids, so they are translated in both directions. For example, a row has the
/// revision 12 here, and a client writes with <c>If-Match: 12</c>. <see cref="QueryRowAsync"/> finds that the same
/// version has the revision 70 at the home, and <see cref="SendAsync"/> sends the write with that condition. Once it
/// has been replicated back as revision 13, <see cref="RespondToWriteAsync"/> responds with 13.
/// </remarks>
internal interface IHomeChannel
{
    /// <summary>The lease of this cluster that the request names; 0 for none.</summary>
    long Lease { get; }

    /// <summary>
    /// Sends the request to a site. The condition and the lease use that site's revisions and lease ids.
    /// </summary>
    ValueTask<HomeReply> SendAsync(SiteRow site, Precondition when, Deadline deadline, long lease = 0);

    /// <summary>Queries a site for the row's revision there, and optionally for the id of its version.</summary>
    ValueTask<HomeReply> QueryRowAsync(SiteRow site, bool withVersion, Deadline deadline);

    /// <summary>Charges the caller for a read at the home. One that is served locally pays only for that.</summary>
    void ChargeRead();

    /// <summary>Serves the request in this cluster.</summary>
    ValueTask RespondLocallyAsync();

    /// <summary>
    /// Relays a site's response to the client. Its entity tag is left out, because that site's revisions mean nothing
    /// here.
    /// </summary>
    ValueTask RelayAsync(HomeReply reply);

    /// <summary>Responds to a write that has been replicated back to this site.</summary>
    /// <param name="revision">The revision that the write has here.</param>
    /// <param name="row">The row as it is here; null for none.</param>
    ValueTask RespondToWriteAsync(HomeReply reply, long revision, Row? row);
}

internal enum HomeOutcome
{
    /// <summary>The site did not get it, or did not accept this site's token.</summary>
    Unsent,

    /// <summary>The site may have got it, and no response came.</summary>
    Unanswered,

    Done,

    /// <summary>The site has no such row.</summary>
    Absent,

    /// <summary>The condition does not hold there.</summary>
    Unmet,

    NotHome,

    /// <summary>The site has the idempotency key stored for a different request.</summary>
    KeyReused,

    /// <summary>The site can't decide it now.</summary>
    Unavailable,

    Other,
}

/// <summary>Another site's response. Each protocol derives from it to keep what it needs to relay.</summary>
/// <param name="Why">The outcome in words, to follow the site's name in an error message.</param>
internal record HomeReply(HomeOutcome Outcome, string Why)
{
    /// <summary>The site's revision that includes the request's writes; 0 when it wrote nothing.</summary>
    public long WrittenRevision { get; init; }

    /// <summary>The row's revision at that site; 0 for none.</summary>
    public long RowRevision { get; init; }

    /// <summary>The lease that the row is on at that site; 0 for none.</summary>
    public long Lease { get; init; }

    /// <summary>The id that the row's version has at all sites; null if it was not requested.</summary>
    public string? VersionId { get; init; }

    /// <summary>The key that the site generated; null for none.</summary>
    public byte[]? GeneratedKey { get; init; }

    /// <summary>Whether this attempt has certainly had no effect there, and a later one may succeed.</summary>
    public bool IsDeclined { get; init; } = Outcome == HomeOutcome.Unsent;

    /// <summary>Whether the site has rejected the request as invalid, as for a column that it does not know.</summary>
    public bool IsInvalid { get; init; }

    /// <summary>Whether the site knew the request from an earlier attempt.</summary>
    public bool IsReplayed { get; init; }
}
