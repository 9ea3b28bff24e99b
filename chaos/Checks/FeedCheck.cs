using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>
/// Checks that the change feed matches the history: it has every revision once and in order, is the same on every node,
/// and agrees with the responses to the writers.
/// </summary>
internal static class FeedCheck
{
    /// <summary>Checks what the consumers got.</summary>
    /// <param name="feed">The events, in the order in which they were received.</param>
    /// <param name="operations">The writes and their outcomes.</param>
    public static IEnumerable<Violation> Judge(
        IReadOnlyCollection<FeedRecord> feed,
        IReadOnlyCollection<Operation> operations
    )
    {
        var events = new Dictionary<long, FeedRecord>();
        return
        [
            .. Gaps(feed, MustHaveEvent(feed, operations)),
            .. Differences(feed, events),
            .. Told(events, operations),
            .. FromNowhere(events, operations),
        ];
    }

    /// <summary>
    /// Every revision has an event, except those that only change an index. Nobody is told their numbers, so a run
    /// with indexes requires the revisions that any write, read or event shows to have changed a row.
    /// </summary>
    private static Func<long, bool> MustHaveEvent(
        IEnumerable<FeedRecord> feed,
        IReadOnlyCollection<Operation> operations
    )
    {
        if (!operations.Any(operation => operation.Workload == Workload.Indexed))
        {
            return static _ => true;
        }

        var done = operations.Where(operation => operation is { Outcome: Outcome.Ok, IsLeaderless: false }).ToList();
        HashSet<long?> known =
        [
            .. feed.Select(record => record.Revision),
            .. done.Where(AcknowledgedWrites.MakesARevision).Select(write => write.Revision),
            .. done.Select(read => read.RowRevision),
            .. done.SelectMany(list => list.Rows ?? []).Select(row => row.Revision),
        ];
        return revision => known.Contains(revision);
    }

    private static IEnumerable<Violation> Gaps(IEnumerable<FeedRecord> feed, Func<long, bool> mustHaveEvent)
    {
        var last = new Dictionary<int, FeedRecord>();
        foreach (var change in feed)
        {
            if (last.TryGetValue(change.Consumer, out var before) && !Follows(before.Revision, change.Revision))
            {
                yield return new Violation(
                    Promise.TheFeedIsTheLog,
                    $"consumer {change.Consumer}, from {change.Node} after {before.Node}",
                    $"revision {before.Revision + 1}",
                    $"{change.Revision}"
                );
            }

            last[change.Consumer] = change;
        }

        bool Follows(long before, long revision) =>
            revision > before && !Enumerable.Sequence(before, revision, 1).Skip(1).SkipLast(1).Any(mustHaveEvent);
    }

    private static IEnumerable<Violation> Differences(IEnumerable<FeedRecord> feed, Dictionary<long, FeedRecord> events)
    {
        foreach (var change in feed)
        {
            if (!events.TryAdd(change.Revision, change) && events[change.Revision].Hash != change.Hash)
            {
                yield return new Violation(
                    Promise.TheFeedIsTheLog,
                    $"revision {change.Revision}",
                    $"as from {events[change.Revision].Node}: {Text(events[change.Revision])}",
                    $"from {change.Node}: {Text(change)}"
                );
            }
        }
    }

    private static IEnumerable<Violation> Told(Dictionary<long, FeedRecord> events, IEnumerable<Operation> operations)
    {
        foreach (
            var write in operations.Where(write =>
                AcknowledgedWrites.IsWriteOfOneRow(write) && write is { Outcome: Outcome.Ok, Revision: not null }
            )
        )
        {
            var value = write.Kind == OperationKind.Add ? write.Result : write.Value;
            if (
                events.TryGetValue(write.Revision!.Value, out var change)
                && !change.Changes.Any(each => each.Table == "kv" && each.Key == write.Key && each.Value == value)
            )
            {
                yield return new Violation(
                    Promise.TheFeedIsTheLog,
                    $"revision {write.Revision}",
                    $"{write.Key} = '{value}', as its writer was told",
                    Text(change)
                )
                {
                    Evidence = [write],
                };
            }
        }
    }

    private static IEnumerable<Violation> FromNowhere(
        Dictionary<long, FeedRecord> events,
        IEnumerable<Operation> operations
    )
    {
        // A change can be attributed to a write only in workloads whose values are unique.
        var refused = operations
            .Where(write =>
                write
                    is {
                        Kind: OperationKind.Write or OperationKind.CompareAndSet or OperationKind.Append,
                        Value: not null
                    }
            )
            .GroupBy(write => (write.Key, write.Value))
            .Where(same => same.All(write => write.Outcome == Outcome.Failed))
            .ToDictionary(same => same.Key, same => same.First());
        return from change in events.Values
            from each in change.Changes
            where refused.ContainsKey((each.Key, each.Value))
            select new Violation(
                Promise.NothingComesFromNowhere,
                $"revision {change.Revision}",
                $"not {each.Key} = '{each.Value}', which was refused",
                "just that"
            )
            {
                Evidence = [refused[(each.Key, each.Value)]],
            };
    }

    private static string Text(FeedRecord change) =>
        string.Join(", ", change.Changes.Select(each => $"{each.Op} {each.Table}/{each.Key} '{each.Value}'"));
}
