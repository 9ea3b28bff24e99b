using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>
/// Checks that subscriptions deliver every change, under one id, in order per key, and to one worker at a time.
/// </summary>
internal static class DeliveryCheck
{
    /// <summary>The keys that the subscriptions cover: lists, whose rows are written many times.</summary>
    public const string Prefix = "list/";

    /// <summary>Checks all subscriptions of a history.</summary>
    public static IEnumerable<Violation> Judge(RunHistory history)
    {
        var changes = ChangesOf(history);
        return history
            .Progress.GroupBy(progress => progress.Subscription)
            .SelectMany(progress =>
                Judge(
                    changes,
                    history.Deliveries.FindAll(delivery => delivery.Subscription == progress.Key),
                    [.. progress],
                    MayLose(history)
                )
            );
    }

    /// <summary>The changes that the subscriptions cover, as the feed and the writers know them.</summary>
    public static HashSet<(string Key, long Revision)> ChangesOf(RunHistory history)
    {
        var followed = history.Feed.SelectMany(transaction =>
            transaction
                .Changes.Where(change =>
                    change.Table == "kv" && change.Key.StartsWith(Prefix, StringComparison.Ordinal)
                )
                .Select(change => (change.Key, transaction.Revision))
        );
        var acknowledged = history
            .Of(Workload.List)
            .Where(write => write is { Kind: OperationKind.Append, Outcome: Outcome.Ok, Revision: not null })
            .Select(write => (write.Key, write.Revision!.Value));
        return [.. followed, .. acknowledged];
    }

    /// <summary>Only a low disk may drop held history within a run.</summary>
    public static bool MayLose(RunHistory history) => history.Faults.Exists(fault => fault.Fault == "disk-full");

    /// <summary>Checks one subscription.</summary>
    /// <param name="changes">The changes that it covers.</param>
    /// <param name="deliveries">What its workers or its receiver got.</param>
    /// <param name="progress">What the cluster said of it, in order; at least once.</param>
    /// <param name="mayLose">Whether a fault allows it to lose history.</param>
    public static IEnumerable<Violation> Judge(
        IReadOnlySet<(string Key, long Revision)> changes,
        IReadOnlyList<DeliveryRecord> deliveries,
        IReadOnlyList<ProgressRecord> progress,
        bool mayLose
    )
    {
        var byChange = deliveries.ToLookup(delivery => (delivery.Key, delivery.Revision));
        var found = Missing(changes, byChange, progress[^1], mayLose)
            .Concat(Renamed(deliveries, byChange))
            .Concat(OutOfOrder(changes, byChange))
            .Concat(HeldTwice(deliveries))
            .Concat(Backwards(progress));
        return found.Select(broken => new Violation(
            Promise.SubscriptionsDeliver,
            $"{progress[0].Subscription}: {broken.Of}",
            broken.Expected,
            broken.Found
        ));
    }

    private static IEnumerable<Broken> Missing(
        IEnumerable<(string Key, long Revision)> changes,
        ILookup<(string, long), DeliveryRecord> byChange,
        ProgressRecord last,
        bool mayLose
    )
    {
        if (last.Lost && !mayLose)
        {
            yield return new Broken("its history", "held", $"lost from revision {last.Next}");
        }

        // A write with an unknown outcome can take effect after everything that the run has waited for.
        var end = last is { Awaited: { } awaited, Lost: false } ? Math.Max(last.Next, awaited + 1) : last.Next;
        foreach (var change in changes.Where(change => change.Revision < end).OrderBy(change => change.Revision))
        {
            if (!byChange[change].Any(delivery => delivery.Done))
            {
                yield return new Broken(
                    $"{change.Key} at {change.Revision}",
                    "a delivery that succeeded",
                    $"{byChange[change].Count()} that failed, and the position {last.Next}"
                );
            }
        }
    }

    private static IEnumerable<Broken> Renamed(
        IEnumerable<DeliveryRecord> deliveries,
        ILookup<(string Key, long Revision), DeliveryRecord> byChange
    )
    {
        var withTwoIds = byChange
            .Where(same => same.DistinctBy(delivery => delivery.Id).Count() > 1)
            .Select(same => new Broken($"{same.Key.Key} at {same.Key.Revision}", "one id", "several"));
        var withTwoChanges = deliveries
            .GroupBy(delivery => delivery.Id)
            .Where(same => same.DistinctBy(delivery => (delivery.Key, delivery.Revision)).Count() > 1)
            .Select(same => new Broken($"id {same.Key}", "one change", "several"));
        return withTwoIds.Concat(withTwoChanges);
    }

    /// <summary>
    /// A change is delivered only when the previous change of its key is done, or right after it in the same batch. A
    /// failed batch excuses no later attempt. A duplicate may arrive after newer changes.
    /// </summary>
    private static IEnumerable<Broken> OutOfOrder(
        IEnumerable<(string Key, long Revision)> changes,
        ILookup<(string Key, long Revision), DeliveryRecord> byChange
    )
    {
        var ordered = changes
            .Union(byChange.Select(same => same.Key))
            .OrderBy(change => change.Key, StringComparer.Ordinal)
            .ThenBy(change => change.Revision)
            .ToList();
        foreach (var (before, change) in ordered.Zip(ordered.Skip(1)).Where(pair => pair.First.Key == pair.Second.Key))
        {
            var done = byChange[before].Where(delivery => delivery.Done).Min(delivery => (long?)delivery.End);
            if (byChange[change].Any(delivery => delivery.Follows != before.Revision && !(done < delivery.Begin)))
            {
                yield return new Broken(
                    $"{change.Key} at {change.Revision}",
                    $"a delivery after {before.Revision} was done",
                    "one before"
                );
            }
        }
    }

    private static IEnumerable<Broken> HeldTwice(IEnumerable<DeliveryRecord> deliveries)
    {
        foreach (var key in deliveries.Where(delivery => delivery.ClaimedUntil is not null).GroupBy(held => held.Key))
        {
            var heldUntil = long.MinValue;
            foreach (var held in key.OrderBy(held => held.Begin))
            {
                var end = Math.Min(held.End, held.ClaimedUntil!.Value);
                if (held.Begin < Math.Min(heldUntil, end))
                {
                    yield return new Broken(key.Key, "one worker at a time", $"a second one with {held.Id}");
                }

                heldUntil = Math.Max(heldUntil, end);
            }
        }
    }

    private static IEnumerable<Broken> Backwards(IReadOnlyList<ProgressRecord> progress) =>
        progress
            .Zip(progress.Skip(1))
            .Where(pair => pair.Second.Next < pair.First.Next)
            .Select(pair => new Broken("its position", $"{pair.First.Next} or later", $"{pair.Second.Next}"));

    private sealed record Broken(string Of, string Expected, string Found);
}
