using System.Buffers.Text;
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
    /// Returns a response's token, extended by the tokens of other sites that <paramref name="held"/> has. For each
    /// other site, the held token is preferred: the response only echoes what its request has sent, which is never
    /// newer.
    /// </summary>
    internal static string WithOtherSites(string token, string? held)
    {
        if (held is null || !IsSiteTokens(token) || !IsSiteTokens(held))
        {
            return token;
        }

        if (held.Length == SiteTokenLength && !AreOfTwoSites(token, held))
        {
            return token;
        }

        var all = token[..SiteTokenLength] + held + token[SiteTokenLength..];
        return string.Concat(
            Enumerable
                .Range(0, all.Length / SiteTokenLength)
                .Select(at => all.Substring(at * SiteTokenLength, SiteTokenLength))
                .DistinctBy(static one => one[_siteRange])
                .Take(MaxSites)
        );
    }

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
    internal void Observe(string? token, long? revision, bool advances, bool rejects = false)
    {
        if (token is null)
        {
            return;
        }

        // A node at revision 0 may not have the marker yet, so a different marker from it proves nothing, unless it
        // has rejected the token.
        var length = rejects || revision > 0 ? MarkedHistoryLength : HistoryLength;

        // Try again whenever a concurrent response has replaced the token first.
        while (true)
        {
            var current = _current;
            var isKnown = current?.Token == token && (current.Revision is not null || !advances);
            if (current is not null && (isKnown || !Supersedes(current)))
            {
                return;
            }

            var next = new TokenState(rejects ? token : WithOtherSites(token, current?.Token), revision);
            if (Interlocked.CompareExchange(ref _current, next, current) == current)
            {
                return;
            }
        }

        // A token of another history or site always wins, because their revisions can't be compared. A token that was
        // set by the caller has no known revision, so only a response that is at least as new replaces it.
        bool Supersedes(TokenState held) =>
            held.Revision is { } heldRevision
                ? revision >= heldRevision
                    || IsOtherHistory(token, held.Token, length)
                    || AreOfTwoSites(token, held.Token)
                : advances && !IsBefore(token, held.Token);
    }

    /// <summary>
    /// Whether a token names an earlier revision of the same history than the held one. That happens with a table
    /// without a leader, whose responses have the revision of a node that may lag.
    /// </summary>
    private static bool IsBefore(string token, string held) =>
        RevisionOf(token) is { } revision
        && RevisionOf(held) is { } heldRevision
        && !IsOtherHistory(token, held, MarkedHistoryLength)
        && revision.AsSpan().SequenceCompareTo(heldRevision) < 0;

    private static byte[]? RevisionOf(string token) =>
        token.Length > _revisionRange.End.Value && Base64Url.IsValid(token.AsSpan()[_revisionRange])
            ? Base64Url.DecodeFromChars(token.AsSpan()[_revisionRange])
            : null;

    /// <summary>
    /// Whether a token consists of sites' tokens. The token of a cluster that is no site has another length.
    /// </summary>
    private static bool IsSiteTokens(string token) => token.Length > 0 && token.Length % SiteTokenLength == 0;

    /// <summary>
    /// Whether two tokens differ in their first <paramref name="length"/> characters. A token that is too short to name
    /// a history differs from none.
    /// </summary>
    private static bool IsOtherHistory(string one, string other, int length) =>
        Math.Min(one.Length, other.Length) > HistoryLength && string.CompareOrdinal(one, 0, other, 0, length) != 0;

    private sealed record TokenState(string Token, long? Revision);
}
