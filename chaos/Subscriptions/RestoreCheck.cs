using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>An event that a restored cluster has delivered.</summary>
internal sealed record RestoredEvent(string Id, string Key, long Revision);

/// <summary>
/// Checks a subscription after a restore or a recovery. It must be paused. Once resumed, it must deliver every event
/// that was unfinished at the restored revision and every new one, under ids that no other history has. Finished events
/// may be delivered again.
/// </summary>
/// <param name="history">The run.</param>
/// <param name="name">The subscription.</param>
/// <param name="save">When the backup was taken, and the revision that it was restored to.</param>
/// <param name="added">The only change that the subscription covers since the restore.</param>
internal sealed class RestoreCheck(RunHistory history, string name, Operation save, (string Key, long Revision) added)
{
    /// <summary>The changes that must be delivered.</summary>
    public IReadOnlyList<(string Key, long Revision)> Owed { get; } = [.. Unfinished(history, name, save), added];

    /// <summary>Checks the subscription.</summary>
    /// <param name="state">Its state before it was resumed.</param>
    /// <param name="events">All that it has delivered since.</param>
    /// <param name="earlierIds">The ids of the run, and of the clusters that were restored before.</param>
    public IEnumerable<Violation> Judge(
        string state,
        IReadOnlyList<RestoredEvent> events,
        IEnumerable<string> earlierIds
    )
    {
        if (state == "lost" && DeliveryCheck.MayLose(history))
        {
            yield break;
        }

        if (state != "paused")
        {
            yield return Broken("its state", "paused", state);
        }

        var delivered = events.Select(one => (one.Key, one.Revision)).ToList();
        foreach (var (key, revision) in state == "lost" ? [] : Owed.Except(delivered))
        {
            yield return Broken($"{key} at {revision}", $"an event, unfinished at {save.Revision}", "none");
        }

        foreach (var (key, revision) in delivered.Where(change => change.Revision > save.Revision && change != added))
        {
            yield return Broken($"{key} at {revision}", $"no event of a change after {save.Revision}", "one");
        }

        // Two histories count the same revisions, so only the mark keeps their ids apart.
        foreach (var mark in events.Select(one => MarkOf(one.Id)).Intersect(earlierIds.Select(MarkOf)))
        {
            yield return Broken("its ids", "a mark that no other history has", mark);
        }
    }

    private static IEnumerable<(string Key, long Revision)> Unfinished(RunHistory history, string name, Operation save)
    {
        // Progress creates no revision, so it may be included until some client has seen a later revision.
        var left = history
            .Of(Workload.List)
            .Where(write => write is { Kind: OperationKind.Append, Outcome: Outcome.Ok })
            .Where(write => write.Revision > save.Revision)
            .Select(write => write.End)
            .Append(save.End)
            .Min();
        var finished = history.Deliveries.Where(one => one.Subscription == name && one.Done && one.End <= left);
        return DeliveryCheck
            .ChangesOf(history)
            .Where(change => change.Revision <= save.Revision)
            .Except(finished.Select(one => (one.Key, one.Revision)))
            .OrderBy(change => change.Revision);
    }

    private static string MarkOf(string id) => id[(id.LastIndexOf('-') + 1)..];

    private Violation Broken(string of, string expected, string found) =>
        new(Promise.SubscriptionsDeliver, $"{name} in {save.Key}: {of}", expected, found);
}
