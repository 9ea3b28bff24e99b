using System.Globalization;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Formats and parses the ids of one subscription's events: revision, position, and a mark that identifies the
/// subscription and the history, as in <c>812-0-3f9c07d2a41be655</c>. A restore starts another history.
/// </summary>
internal sealed class EventIds
{
    // How many hexadecimal digits the marks of Shared and of Unique have.
    private const int ShortMark = 4;
    private const int LongMark = 16;

    private readonly string _mark;

    private EventIds(string mark) => _mark = mark;

    /// <summary>
    /// The ids of a subscription that was created before state version 6. Their mark is the upper 16 bits of the
    /// history's id, so all such subscriptions share it. They are retained because receivers already know them.
    /// </summary>
    public static EventIds Shared(ulong history) => new((history >> 48).ToString("x4", CultureInfo.InvariantCulture));

    /// <summary>Ids that no other subscription has, in this history or another.</summary>
    /// <param name="history">The cluster's history.</param>
    /// <param name="name">The subscription.</param>
    public static EventIds Unique(ulong history, string name)
    {
        var mark = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name), (long)history);
        return new EventIds(mark.ToString("x16", CultureInfo.InvariantCulture));
    }

    /// <summary>Reads an id of any subscription.</summary>
    /// <returns>The validation error, or null.</returns>
    public static string? Parse(string id, out EventPosition eventPosition)
    {
        eventPosition = default;
        if (
            id.Split('-') is not [var first, var second, { Length: ShortMark or LongMark }]
            || !long.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            || !long.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var position)
        )
        {
            return "is no id of an event: one looks like 812-0-3f9c07d2a41be655";
        }

        eventPosition = new EventPosition(revision, position);
        return null;
    }

    public string Of(EventPosition eventPosition) =>
        string.Create(CultureInfo.InvariantCulture, $"{eventPosition.Revision}-{eventPosition.Position}-{_mark}");

    /// <summary>Reads an id of this subscription.</summary>
    /// <returns>The validation error, or null.</returns>
    public string? Read(string id, out EventPosition eventPosition)
    {
        if (Parse(id, out eventPosition) is { } malformed)
        {
            return malformed;
        }

        return id.EndsWith($"-{_mark}", StringComparison.Ordinal)
            ? null
            : $"is of another subscription or cluster, or from before a restore: ids end in {_mark} here";
    }
}
