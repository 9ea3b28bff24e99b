using System.Buffers.Text;
using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Tracks the client's newest session token. Responses to concurrent calls arrive in any order, so the revision that
/// accompanies each token decides whether it replaces the current one.
/// </summary>
/// <remarks>
/// A token says how much the client has seen, so that a session read is served only by a node that has at least that.
/// It is valid in one history of one cluster. A restore starts another history, whose revisions can't be compared with
/// the old ones. A token's first characters name its history. The tokens of sites stand in a row, the latest first.
/// </remarks>
internal sealed class SessionTracker
{
    /// <summary>
    /// The length of a token's prefix that identifies the history: its format, and the cluster's id, which a restore
    /// regenerates.
    /// </summary>
    private const int HistoryLength = 12;

    /// <summary>
    /// The length of that prefix with the random marker that follows it, which each new cluster generates. Only the
    /// tokens of an empty node may lack the marker.
    /// </summary>
    private const int MarkedHistoryLength = 17;

    private const int SiteTokenLength = 92;
    private const int MaxSites = 8;

    /// <summary>The characters of a site's token that name the site, also across restores.</summary>
    private static readonly Range _site = 40..52;

    /// <summary>The characters of a token that end with its revision, in big-endian bytes.</summary>
    private static readonly Range _revision = 16..28;

    private volatile TokenState? _current;
    private volatile bool _wasAdopted;

    /// <summary>The newest token; null for none. Setting it adopts the session of another client.</summary>
    internal string? Token
    {
        get => _current?.Token;
        // The revision of a token from another client is unknown.
        set =>
            (_current, _wasAdopted) = (value is null ? null : new TokenState(value, Revision: null), value is not null);
    }

    /// <summary>
    /// The token, if it was adopted and may name another site; otherwise null. Calls other than session reads need only
    /// that one, because the leader has all that its own site has acknowledged.
    /// </summary>
    internal string? TokenOfOtherSites =>
        _wasAdopted
        && _current is { } held
        && IsOfSites(held.Token)
        && (held.Revision is null || held.Token.Length > SiteTokenLength)
            ? held.Token
            : null;

    /// <summary>Whether two sites have issued two tokens.</summary>
    internal static bool AreOfTwoSites(string one, string other) =>
        IsOfSites(one) && IsOfSites(other) && !one.AsSpan()[_site].SequenceEqual(other.AsSpan()[_site]);

    /// <summary>
    /// Adds to a token what another one says of other sites. A response repeats only what its request has sent, which
    /// is nothing or no newer than <paramref name="held"/>.
    /// </summary>
    internal static string WithOtherSites(string token, string? held)
    {
        if (held is null || !IsOfSites(token) || !IsOfSites(held))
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
                .DistinctBy(static one => one[_site])
                .Take(MaxSites)
        );
    }

    /// <summary>Gives up a token that a node has rejected, unless another has replaced it meanwhile.</summary>
    /// <returns>The node's token in its place, if that keeps what was seen at other sites; otherwise null.</returns>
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

        // The token of another history always wins. A token that was set by the caller has no revision to compare with.
        bool Supersedes(TokenState held) =>
            held.Revision is { } heldRevision
                ? revision >= heldRevision
                    || IsOtherHistory(token, held.Token, length)
                    || AreOfTwoSites(token, held.Token)
                : advances && !IsBefore(token, held.Token);
    }

    /// <summary>A table without a leader responds with the revision of its node, which may lag.</summary>
    private static bool IsBefore(string token, string held) =>
        RevisionOf(token) is { } revision
        && RevisionOf(held) is { } heldRevision
        && !IsOtherHistory(token, held, MarkedHistoryLength)
        && revision.AsSpan().SequenceCompareTo(heldRevision) < 0;

    private static byte[]? RevisionOf(string token) =>
        token.Length > _revision.End.Value && Base64Url.IsValid(token.AsSpan()[_revision])
            ? Base64Url.DecodeFromChars(token.AsSpan()[_revision])
            : null;

    private static bool IsOfSites(string token) => token.Length > 0 && token.Length % SiteTokenLength == 0;

    /// <summary>
    /// Whether two tokens differ in their first <paramref name="length"/> characters. A token that is too short to name
    /// a history differs from none.
    /// </summary>
    private static bool IsOtherHistory(string one, string other, int length) =>
        Math.Min(one.Length, other.Length) > HistoryLength && string.CompareOrdinal(one, 0, other, 0, length) != 0;

    private sealed record TokenState(string Token, long? Revision);
}
