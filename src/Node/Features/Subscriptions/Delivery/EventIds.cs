using System.Globalization;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Formats and parses the ids of one subscription's events: revision, position, and a mark that identifies the
/// subscription, the history and the revision's timeline, as in <c>812-0-3f9c07d2a41be655</c>. So a revision that comes
/// twice, after a restore or a rollback, has other ids.
/// </summary>
/// <param name="store">Provides the timelines.</param>
/// <param name="name">
/// The subscription; null for one that was created before state version 6. Those share a short mark, which is retained
/// because their receivers know that form.
/// </param>
internal sealed class EventIds(ulong history, IStateMachine store, string? name)
{
    // How many hexadecimal digits the marks have, without and with a name.
    private const int ShortMark = 4;
    private const int LongMark = 16;

    private readonly byte[]? _name = name is null ? null : Encoding.UTF8.GetBytes(name);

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
        string.Create(
            CultureInfo.InvariantCulture,
            $"{eventPosition.Revision}-{eventPosition.Position}-{MarkAt(eventPosition)}"
        );

    /// <summary>Reads an id of this subscription.</summary>
    /// <returns>The validation error, or null.</returns>
    public string? Read(string id, out EventPosition eventPosition)
    {
        if (Parse(id, out eventPosition) is { } malformed)
        {
            return malformed;
        }

        var mark = MarkAt(eventPosition);
        return id.EndsWith($"-{mark}", StringComparison.Ordinal)
            ? null
            : $"is of another subscription or cluster, or from before a restore: that id ends in {mark} here";
    }

    // A revision from before state version 7 has the timeline 0, and so keeps the mark that it had then.
    private string MarkAt(EventPosition eventPosition)
    {
        var seed = history ^ store.Timelines.At(eventPosition.Revision).Timeline;
#if CHAOS
        seed = Mutant.Is(SiteMutants.RepeatEventIds) ? history : seed;
#endif
        return _name is null
            ? (seed >> 48).ToString("x4", CultureInfo.InvariantCulture)
            : XxHash3.HashToUInt64(_name, (long)seed).ToString("x16", CultureInfo.InvariantCulture);
    }
}
