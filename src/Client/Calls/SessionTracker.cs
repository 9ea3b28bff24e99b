using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Tracks the client's newest session token. Responses to concurrent calls arrive in any order, so the revision that
/// accompanies each token decides whether it replaces the current one.
/// </summary>
/// <remarks>
/// A token says how much the client has seen, so that a session read is served only by a node that has at least that.
/// It is Base64url text, of which this class reads a few fixed ranges.
/// <para>
/// A token is valid in one history: the life of a cluster until it is restored or recreated. The revisions of two
/// histories can't be compared. A token's first characters name its history.
/// </para>
/// <para>
/// Sites are clusters that share tables. Each site issues a token of <see cref="SiteTokenLength"/> characters. A
/// session that has been at site A and then at site B has B's token followed by A's, in one string.
/// </para>
/// </remarks>
internal sealed class SessionTracker
{
    /// <summary>
    /// The length of a token's prefix that identifies the history: the token's format, and the cluster's id, which a
    /// restore regenerates.
    /// </summary>
    private const int HistoryLength = 12;

    /// <summary>
    /// The length of that prefix together with the marker that follows it: a number that each new cluster chooses at
    /// random, so that two with the same id differ. Only a node without any revision may not know it yet.
    /// </summary>
    private const int MarkedHistoryLength = 17;

    private const int SiteTokenLength = 92;
    private const int MaxSites = 8;

    /// <summary>The characters of a site's token that name the site, also across restores.</summary>
    private static readonly Range _siteRange = 40..52;

    /// <summary>The characters of a token that end with its revision, in big-endian bytes.</summary>
    private static readonly Range _revisionRange = 16..28;

    /// <summary>The characters of a site's token that have one other byte, and then the time of its log.</summary>
    private static readonly Range _timeRange = 72..84;

    private volatile TokenState? _current;
    private volatile bool _wasSetByCaller;

    /// <summary>The newest token; null for none. Setting it adopts the session of another client.</summary>
    internal string? Token
    {
        get => _current?.Token;
        // The revision of a token from another client is unknown.
        set =>
            (_current, _wasSetByCaller) = (
                value is null ? null : new TokenState(value, Revision: null),
                value is not null
            );
    }

    /// <summary>
    /// The token, if the caller has set it and it may name another site; otherwise null. Only such a token must be sent
    /// with writes and linearizable reads. The leader has all that its own site has acknowledged, but may not have the
    /// changes of another site yet.
    /// </summary>
    internal string? TokenOfOtherSites =>
        _wasSetByCaller
        && _current is { } held
        && IsSiteTokens(held.Token)
        && (held.Revision is null || held.Token.Length > SiteTokenLength)
            ? held.Token
            : null;

    /// <summary>Whether the two tokens were last issued by different sites.</summary>
    internal static bool AreOfTwoSites(string one, string other) =>
        IsSiteTokens(one) && IsSiteTokens(other) && !one.AsSpan()[_siteRange].SequenceEqual(other.AsSpan()[_siteRange]);

    /// <summary>
    /// Returns a token that begins as <paramref name="token"/> does, and has for each other site the newer of the two
    /// sessions' tokens. A response has the newer one if it comes from a row's home.
    /// </summary>
    internal static string WithOtherSites(string token, string? held) =>
        SpansSites(token, held) ? token[..SiteTokenLength] + Merge(token, held)[SiteTokenLength..] : token;

    private static bool SpansSites(string token, [NotNullWhen(true)] string? held) =>
        held is not null
        && IsSiteTokens(token)
        && IsSiteTokens(held)
        && (held.Length > SiteTokenLength || AreOfTwoSites(token, held));

    /// <summary>Returns the newer token of each site. The site of <paramref name="first"/> stays in front.</summary>
    private static string Merge(string first, string second) =>
        string.Concat(
            (first[..SiteTokenLength] + second + first[SiteTokenLength..])
                .Chunk(SiteTokenLength)
                .Select(static one => new string(one))
                .GroupBy(static one => one[_siteRange])
                .Take(MaxSites)
                .Select(
                    static (site, at) =>
                        site.Aggregate(
                            (one, other) =>
                                IsBefore(one, other) || (at > 0 && IsOfEarlierHistory(one, other)) ? other : one
                        )
                )
        );

    private static bool IsOfEarlierHistory(string one, string other) =>
        IsOtherHistory(one, other, MarkedHistoryLength)
        && BytesOf(one, _timeRange) is [_, .. var time]
        && BytesOf(other, _timeRange) is [_, .. var otherTime]
        && time.AsSpan().SequenceCompareTo(otherTime) < 0;

    /// <summary>Gives up a token that a node has rejected, unless a concurrent response has replaced it.</summary>
    /// <returns>
    /// The token to continue with: the one that the node has offered, if that still has the tokens of other sites;
    /// otherwise null, for a new session.
    /// </returns>
    internal string? Restart(string? rejected, string? offered)
    {
        var rest = offered is { Length: > SiteTokenLength } && offered != rejected ? offered : null;
        if (_current is { } held && held.Token == rejected)
        {
            Interlocked.CompareExchange(ref _current, rest is null ? null : new TokenState(rest, Revision: null), held);
        }

        return rest;
    }

    /// <summary>
    /// Whether the node rejected the session token because the cluster was restored, recovered or recreated since it
    /// was issued.
    /// </summary>
    internal static bool IsRejected(Problem? problem) =>
        problem is { Status: (int)HttpStatusCode.BadRequest, Field: "Raft-Session" };

    /// <summary>Adopts a response's token, if it is newer or belongs to another history.</summary>
    /// <param name="token">The token.</param>
    /// <param name="revision">The response's revision.</param>
    /// <param name="advances">
    /// Whether the response is at least as new as any token this client could have had before.
    /// </param>
    /// <param name="rejects">Whether the response rejects the session token that was sent.</param>
    /// <param name="showsData">Whether the response may tell the user something about rows.</param>
    internal void Observe(string? token, long? revision, bool advances, bool rejects = false, bool showsData = false)
    {
        if (token is null)
        {
            return;
        }

        // Try again whenever a concurrent response has replaced the token first.
        var seen = new Observation(token, revision, advances, rejects, showsData);
        TokenState? held;
        TokenState next;
        do
        {
            held = _current;
            next = After(held, seen);
        } while (
            !ReferenceEquals(next, held)
            && !ReferenceEquals(Interlocked.CompareExchange(ref _current, next, held), held)
        );
    }

    private static TokenState After(TokenState? held, Observation seen) =>
        held switch
        {
            null => new(seen.Token, seen.Revision),
            _ when held.Token == seen.Token && (held.Revision is not null || !seen.Advances) => held,
            _ when Supersedes(seen, held) => new(
                !seen.Rejects && SpansSites(seen.Token, held.Token) ? Merge(seen.Token, held.Token) : seen.Token,
                seen.Revision
            ),
            // A response that is older at this site may still be newer at a row's home.
            _ when seen.ShowsData && SpansSites(held.Token, seen.Token) => new(
                WithOtherSites(held.Token, seen.Token),
                held.Revision
            ),
            _ => held,
        };

    /// <summary>
    /// A token of another history or site always wins, because their revisions can't be compared. A token that was set
    /// by the caller yields only if the session loses nothing by that.
    /// </summary>
    private static bool Supersedes(Observation seen, TokenState held) =>
        held.Revision is { } heldRevision
            ? seen.Revision >= heldRevision
                || IsOtherHistory(seen.Token, held.Token, seen.HasMarker ? MarkedHistoryLength : HistoryLength)
                || AreOfTwoSites(seen.Token, held.Token)
            : (seen.Advances && !IsBefore(seen.Token, held.Token))
                || (seen.ShowsData && (IsBefore(held.Token, seen.Token) || AreOfTwoSites(seen.Token, held.Token)));

    /// <summary>
    /// Whether a token names an earlier revision of the same history than the held one. That happens with a table
    /// without a leader, whose responses have the revision of a node that may lag.
    /// </summary>
    private static bool IsBefore(string token, string held) =>
        BytesOf(token, _revisionRange) is { } revision
        && BytesOf(held, _revisionRange) is { } heldRevision
        && !IsOtherHistory(token, held, MarkedHistoryLength)
        && revision.AsSpan().SequenceCompareTo(heldRevision) < 0;

    private static byte[]? BytesOf(string token, Range range) =>
        token.Length > range.End.Value && Base64Url.IsValid(token.AsSpan()[range])
            ? Base64Url.DecodeFromChars(token.AsSpan()[range])
            : null;

    /// <summary>
    /// Whether a token consists of sites' tokens. The token of a cluster that is no site has another length.
    /// </summary>
    internal static bool IsSiteTokens(string token) => token.Length > 0 && token.Length % SiteTokenLength == 0;

    /// <summary>
    /// Whether two tokens differ in their first <paramref name="length"/> characters. A token that is too short to name
    /// a history differs from none.
    /// </summary>
    private static bool IsOtherHistory(string one, string other, int length) =>
        Math.Min(one.Length, other.Length) > HistoryLength && string.CompareOrdinal(one, 0, other, 0, length) != 0;

    private sealed record TokenState(string Token, long? Revision);

    private readonly record struct Observation(
        string Token,
        long? Revision,
        bool Advances,
        bool Rejects,
        bool ShowsData
    )
    {
        /// <summary>A node at revision 0 may not have the marker yet, unless it has rejected a token.</summary>
        internal bool HasMarker => Rejects || Revision > 0;
    }
}
