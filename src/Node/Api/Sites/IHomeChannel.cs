using RaftCluster.Node.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// What a protocol does for <see cref="HomeWrite"/>: it carries one request to other sites, and answers it.
/// </summary>
internal interface IHomeChannel
{
    /// <summary>The lease of this cluster that the request names; 0 for none.</summary>
    long Lease { get; }

    /// <summary>Sends the request to a site, with a condition in that site's revisions, and a lease of it.</summary>
    ValueTask<HomeReply> SendAsync(SiteRow site, Precondition when, Deadline deadline, long lease = 0);

    /// <summary>Asks a site for the row's revision there, and for the id of its version if that is wanted.</summary>
    ValueTask<HomeReply> LookAsync(SiteRow site, bool withVersion, Deadline deadline);

    /// <summary>Has this cluster answer the request.</summary>
    ValueTask AnswerHereAsync();

    /// <summary>Hands on what a site said, without its entity tag.</summary>
    ValueTask RelayAsync(HomeReply reply);

    /// <summary>Answers a write that has arrived.</summary>
    /// <param name="reply">What the home said.</param>
    /// <param name="revision">The revision that the write has here.</param>
    /// <param name="row">The row as it is here; null for none.</param>
    ValueTask ShowAsync(HomeReply reply, long revision, Row? row);
}

/// <summary>What became of a request to another site.</summary>
internal enum HomeOutcome
{
    /// <summary>The site did not get it, or did not accept this site's token.</summary>
    Unsent,

    /// <summary>The site may have got it, and no answer came.</summary>
    Unanswered,

    /// <summary>The site did it.</summary>
    Done,

    /// <summary>The site has no such row.</summary>
    Absent,

    /// <summary>The condition does not hold there.</summary>
    Unmet,

    /// <summary>The site does not write the row.</summary>
    NotHome,

    /// <summary>The site knows another request by the idempotency key.</summary>
    KeyReused,

    /// <summary>The site can't decide it now.</summary>
    Unavailable,

    /// <summary>Any other answer.</summary>
    Other,
}

/// <summary>Another site's answer. A protocol derives from it to keep what it hands on.</summary>
/// <param name="Outcome">What became of the request.</param>
/// <param name="Why">That in words, to follow the site's name.</param>
internal record HomeReply(HomeOutcome Outcome, string Why)
{
    /// <summary>The site's revision by which the request's writes were done; 0 when it wrote nothing.</summary>
    public long Written { get; init; }

    /// <summary>The row's revision at that site; 0 for none.</summary>
    public long Tag { get; init; }

    /// <summary>The lease that the row is on at that site; 0 for none.</summary>
    public long Lease { get; init; }

    /// <summary>The id that the row's version has at all sites; null when it was not asked for.</summary>
    public string? Version { get; init; }

    /// <summary>The key that the site made; null for none.</summary>
    public byte[]? MadeKey { get; init; }

    /// <summary>Whether the site knew the request from an earlier try.</summary>
    public bool IsReplayed { get; init; }
}
