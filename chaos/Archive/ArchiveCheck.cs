using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Sites;
using static RaftCluster.Chaos.Archive.ArchiveHistory;

namespace RaftCluster.Chaos.Archive;

/// <summary>
/// Checks a restored cluster against the history. The feed determines what the state at a given time contains,
/// including writes that were in flight then. <see cref="CheckFeed"/> checks the feed against the responses that the
/// clients got.
/// </summary>
internal sealed class ArchiveCheck(ArchiveHistory history, DateTimeOffset moment)
{
    /// <summary>How far the cluster's clock may be from the clients' clock on the same machine.</summary>
    private static readonly TimeSpan _clockError = TimeSpan.FromMilliseconds(50);

    private readonly List<ArchiveChange> _included = [.. history.Feed.TakeWhile(change => change.At <= moment)];

    /// <summary>The revision of the last change of the clients that the moment includes.</summary>
    public long Revision => _included is [.., var last] ? last.Revision : 0;

    /// <summary>The events that the subscription must deliver after the restore.</summary>
    public IEnumerable<(string Key, long Revision)> OwedEvents
    {
        get
        {
            // Progress has no revision, so a restore may include what was settled before the next revision.
            var next = history.Feed.ElementAtOrDefault(_included.Count)?.At + _clockError ?? DateTimeOffset.MaxValue;
            return IncludedEvents.Where(change => !history.Settled.TryGetValue(change, out var at) || at > next);
        }
    }

    private IEnumerable<(string Key, long Revision)> IncludedEvents =>
        _included
            .Where(static change => change.Table == OrdinaryTable)
            .Select(static change => (change.Key, change.Revision));

    /// <summary>The feed has each acknowledged write at the time of its request, and no rejected one.</summary>
    public static IEnumerable<Violation> CheckFeed(ArchiveHistory history)
    {
        var changes = history.Feed.ToLookup(static change => (change.Table, change.Key, change.IsDelete));
        foreach (var write in history.Writes.Where(static write => write.Table != LeaderlessTable))
        {
            var subject = $"the {(write.IsDelete ? "delete" : "put")} of {write.Table}/{write.Key} in the feed";
            var at = changes[(write.Table, write.Key, write.IsDelete)].FirstOrDefault()?.At;
            if (write.Fate == Fate.Done && !(at >= write.Begin - _clockError && at <= write.End + _clockError))
            {
                var expected = $"a change from {write.Begin:O} to {write.End:O}";
                yield return new(Promise.TheFeedIsTheLog, subject, expected, at is null ? "none" : $"one at {at:O}");
            }

            if (write.Fate == Fate.Refused && at is not null)
            {
                yield return new(Promise.NothingComesFromNowhere, subject, "no change", $"one at {at:O}");
            }
        }
    }

    /// <summary>Lists the violations of a restore to the given time.</summary>
    public IEnumerable<Violation> Check(RestoredState restored) =>
        [.. CheckRows(restored), .. CheckLeaderlessRows(restored), .. CheckSubscription(restored)];

    private IEnumerable<Violation> CheckRows(RestoredState restored)
    {
        var expected = _included
            .GroupBy(static change => (change.Table, change.Key))
            .Where(static changes => !changes.Last().IsDelete)
            .Select(static changes => changes.Key);
        return Compare(restored.Rows.Keys.Where(static row => row.Table != LeaderlessTable), expected, expected)
            .Concat(
                restored
                    .Rows.Where(static row => row.Value != row.Key.Key)
                    .Select(row => Broken(Promise.NothingComesFromNowhere, row.Key, row.Key.Key, row.Value))
            );
    }

    /// <summary>These rows are at least as new as the last full backup or increment before the moment.</summary>
    private IEnumerable<Violation> CheckLeaderlessRows(RestoredState restored)
    {
        var saved = history
            .BackupTimes.Where(backup => backup.Key <= Revision)
            .Select(static backup => backup.Value)
            .Append(DateTimeOffset.UnixEpoch)
            .Max();
        var writes = history.Writes.Where(static write => write.Table == LeaderlessTable).ToList();
        var required = writes.Where(write => write.Fate == Fate.Done && write.End < saved - _clockError);
        return Compare(
            restored.Rows.Keys.Where(static row => row.Table == LeaderlessTable),
            required.Select(static write => (write.Table, write.Key)),
            writes.Select(static write => (write.Table, write.Key))
        );
    }

    private IEnumerable<Violation> CheckSubscription(RestoredState restored)
    {
        if (restored.SubscriptionState != "paused")
        {
            yield return Broken(Promise.SubscriptionsDeliver, "its state", "paused", restored.SubscriptionState);
        }

        foreach (var missing in OwedEvents.Except(restored.Events))
        {
            yield return Broken(Promise.SubscriptionsDeliver, missing, "an event", "none");
        }

        foreach (var surplus in restored.Events.Except(IncludedEvents))
        {
            yield return Broken(Promise.SubscriptionsDeliver, surplus, "no event", "one");
        }
    }

    private IEnumerable<Violation> Compare(
        IEnumerable<(string, string)> found,
        IEnumerable<(string, string)> required,
        IEnumerable<(string, string)> allowed
    ) =>
        [
            .. required.Except(found).Select(row => Broken(Promise.NothingAcknowledgedIsLost, row, "a row", "none")),
            .. found.Except(allowed).Select(row => Broken(Promise.NothingComesFromNowhere, row, "no row", "one")),
        ];

    private Violation Broken(Promise promise, object subject, string expected, string found) =>
        new(promise, $"{subject}, restored to {moment:O}", expected, found);
}
