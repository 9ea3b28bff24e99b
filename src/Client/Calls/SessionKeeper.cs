using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Keeps the newest session token. Answers to calls made at once arrive in any order, so an older token must not
/// replace a newer one: the revision that comes beside it tells.
/// </summary>
internal sealed class SessionKeeper
{
    /// <summary>A token begins with its format and the cluster's id, which a restore draws anew.</summary>
    private const int HistoryLength = 12;

    /// <summary>Then comes a mark that a new cluster draws. Only the tokens of an empty node may lack it.</summary>
    private const int MarkedHistoryLength = 17;

    private volatile Held? _held;

    internal string? Token
    {
        get => _held?.Token;
        // A token from elsewhere: its revision is not known here.
        set => _held = value is null ? null : new Held(value, Revision: null);
    }

    /// <summary>Whether the cluster was restored, recovered or made anew since it gave out the request's session token.</summary>
    internal static bool IsRefused(Problem? problem) =>
        problem is { Status: (int)HttpStatusCode.BadRequest, Field: "Raft-Session" };

    /// <summary>An answer carried a token.</summary>
    /// <param name="token">The token.</param>
    /// <param name="revision">The revision the answer stands on.</param>
    /// <param name="advances">Whether the answer is at least as new as any token this client could have had before.</param>
    /// <param name="refuses">Whether the answer refuses the session token that was sent.</param>
    internal void Observe(string? token, long? revision, bool advances, bool refuses = false)
    {
        if (token is null)
        {
            return;
        }

        var length = refuses || revision > 0 ? MarkedHistoryLength : HistoryLength;
        while (true)
        {
            var held = _held;
            var newer = held is null
                || (held.Revision is { } known ? revision >= known || Differ(token, held.Token, length) : advances);
            if (!newer || held?.Token == token
                || Interlocked.CompareExchange(ref _held, new Held(token, revision), held) == held)
            {
                return;
            }
        }
    }

    private static bool Differ(string one, string other, int length) =>
        Math.Min(one.Length, other.Length) > HistoryLength && string.CompareOrdinal(one, 0, other, 0, length) != 0;

    private sealed record Held(string Token, long? Revision);
}
