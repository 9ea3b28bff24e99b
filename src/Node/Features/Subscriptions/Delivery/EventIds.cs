using System.Globalization;
using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Formats and parses the ids of one subscription's events. In <c>812-0-3f9c07d2a41be655</c>, 812 is the revision, 0 is
/// the change's index in that revision, and the rest is a suffix.
/// </summary>
/// <remarks>
/// Receivers drop an event whose id they know, but after a restore or a rollback a revision number comes again, with
/// other changes. So the suffix is a hash of the subscription's name, the cluster's history, and the revision's
/// timeline: a random id for the revisions that one leader made in one term.
/// </remarks>
/// <param name="history">An id of the cluster's history, which changes with each restore.</param>
/// <param name="store">Provides the timelines.</param>
/// <param name="name">
/// The subscription; null for one that was created before state version 6. Those keep a short suffix without the name,
/// because their receivers know that form.
/// </param>
internal sealed class EventIds(ulong history, IStateMachine store, string? name)
{
    // How many hexadecimal digits the suffixes have, without and with a name.
    private const int ShortSuffix = 4;
    private const int LongSuffix = 16;

    private readonly byte[]? _name = name is null ? null : Encoding.UTF8.GetBytes(name);

    /// <summary>Reads an id of any subscription.</summary>
    /// <returns>The validation error, or null.</returns>
    public static string? Parse(string id, out EventPosition eventPosition)
    {
        eventPosition = default;
        if (
            id.Split('-') is not [var first, var second, { Length: ShortSuffix or LongSuffix }]
            || !long.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            || !long.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var position)
        )
        {
            return "is not a valid event id: an id looks like 812-0-3f9c07d2a41be655";
        }

        eventPosition = new EventPosition(revision, position);
        return null;
    }

    public string Of(EventPosition eventPosition) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{eventPosition.Revision}-{eventPosition.Position}-{SuffixAt(eventPosition)}"
        );

    /// <summary>Reads an id of this subscription.</summary>
    /// <returns>The validation error, or null.</returns>
    public string? Read(string id, out EventPosition eventPosition)
    {
        if (Parse(id, out eventPosition) is { } malformed)
        {
            return malformed;
        }

        var suffix = SuffixAt(eventPosition);
        return id.EndsWith($"-{suffix}", StringComparison.Ordinal)
            ? null
            : $"is from another subscription or cluster, or from before a restore: that id ends in {suffix} here";
    }

    // A revision from before state version 7 has the timeline 0, and so keeps the suffix that it had then.
    private string SuffixAt(EventPosition eventPosition)
    {
        var seed = history ^ store.Timelines.At(eventPosition.Revision).Timeline;
#if CHAOS
        seed = Mutant.Is(SiteMutants.RepeatEventIds) ? history : seed;
#endif
        // The short suffix is the top 16 bits of the seed.
        return _name is null
            ? (seed >> 48).ToString("x4", CultureInfo.InvariantCulture)
            : XxHash3.HashToUInt64(_name, (long)seed).ToString("x16", CultureInfo.InvariantCulture);
    }
}
