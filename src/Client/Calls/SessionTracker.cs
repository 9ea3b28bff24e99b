using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Tracks the client's newest session token. Responses to concurrent calls arrive in any order, so the revision that
/// accompanies each token decides whether it replaces the current one.
/// </summary>
/// <remarks>
/// A token says how much the client has seen, so that a session read is served only by a node that has at least that.
/// It is valid in one history of one cluster. A restore starts another history, whose revisions can't be compared with
/// the old ones. A token's first characters name its history.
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

    private volatile TokenState? _current;

    /// <summary>The newest token; null for none. Setting it adopts the session of another client.</summary>
    internal string? Token
    {
        get => _current?.Token;
        // The revision of a token from another client is unknown.
        set => _current = value is null ? null : new TokenState(value, Revision: null);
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
            if (current is not null && (current.Token == token || !Supersedes(current)))
            {
                return;
            }

            if (Interlocked.CompareExchange(ref _current, new TokenState(token, revision), current) == current)
            {
                return;
            }
        }

        // The token of another history always wins. A token that was set by the caller has no revision to compare with.
        bool Supersedes(TokenState held) =>
            held.Revision is { } heldRevision
                ? revision >= heldRevision || IsOtherHistory(token, held.Token, length)
                : advances;
    }

    /// <summary>
    /// Whether two tokens differ in their first <paramref name="length"/> characters. A token that is too short to name
    /// a history differs from none.
    /// </summary>
    private static bool IsOtherHistory(string one, string other, int length) =>
        Math.Min(one.Length, other.Length) > HistoryLength && string.CompareOrdinal(one, 0, other, 0, length) != 0;

    private sealed record TokenState(string Token, long? Revision);
}
