using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace RaftCluster.Client;

/// <summary>
/// A position in the change feed, tied to one history. Restoring a backup starts another history, in which the same
/// revisions hold different changes. Store the cursor as text, and read it back with <see cref="Parse"/>.
/// </summary>
public sealed record FeedCursor
{
    internal FeedCursor(long next, string history)
    {
        Next = next;
        History = history;
    }

    /// <summary>The first revision that has not been delivered yet.</summary>
    public long Next { get; }

    /// <summary>
    /// Identifies the history: a session token that was issued in it, and that a cluster with another history rejects.
    /// </summary>
    internal string History { get; }

    /// <summary>Parses the output of <see cref="ToString"/>.</summary>
    /// <exception cref="FormatException">The text is not a cursor.</exception>
    public static FeedCursor Parse(string text) =>
        TryParse(text, out var cursor)
            ? cursor
            : throw new FormatException(
                "The feed cursor is invalid: it must have the form REVISION@INCARNATION, as returned by a feed."
            );

    /// <summary>Tries to parse the output of <see cref="ToString"/>, ignoring surrounding white space.</summary>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out FeedCursor? cursor)
    {
        // U+FEFF is the byte-order mark with which a cursor from a text file may start.
        cursor =
            text?.Trim().TrimStart('\uFEFF').Split('@') is [var revision, { Length: > 0 } history]
            && long.TryParse(revision, NumberStyles.None, CultureInfo.InvariantCulture, out var next)
            && next > 0
            && history.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_')
                ? new FeedCursor(next, history)
                : null;
        return cursor is not null;
    }

    /// <summary>The cursor as one word of ASCII.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Next}@{History}");
}
