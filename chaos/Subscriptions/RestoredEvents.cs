using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>Sends a request to a restored cluster, and returns a response that reports success.</summary>
internal delegate Task<HttpAnswer> RestoredRequest(string method, string target, string? body = null);

/// <summary>Consumes all events of the subscriptions in restored and recovered clusters, and checks them.</summary>
/// <param name="context">The run.</param>
internal sealed class RestoredEvents(FaultContext context)
{
    private const string NewKey = $"{DeliveryCheck.Prefix}after-the-run";

    /// <summary>A subscription that delivers nothing for this long has no more events.</summary>
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(30);

    /// <summary>The ids that the clusters before this one have given.</summary>
    private readonly List<string> _ids = [];

    /// <summary>Checks one cluster.</summary>
    /// <param name="save">When its backup was taken, and the revision that it was restored to.</param>
    /// <param name="send">Sends a request to it.</param>
    public async Task CheckAsync(Operation save, RestoredRequest send)
    {
        var history = new RunHistory(context.Journal.Records);
        var names = history.Progress.Select(progress => progress.Subscription).Distinct().ToList();
        if (names.Count == 0)
        {
            return;
        }

        // A position that was carried over from the discarded history would skip this change.
        using var written = JsonDocument.Parse((await send("PUT", $"/v1/kv/{NewKey}", "1")).Body);
        var added = (NewKey, written.RootElement.GetProperty("revision").GetInt64());
        List<string> earlier = [.. _ids, .. history.Deliveries.Select(delivery => delivery.Id)];
        foreach (var name in names)
        {
            var check = new RestoreCheck(history, name, save, added);
            using var status = JsonDocument.Parse((await send("GET", $"/v1/subscriptions/{name}")).Body);
            var state = status.RootElement.GetProperty("state").GetString()!;
            var events = state == "lost" ? [] : await DrainAsync($"/v1/subscriptions/{name}", check.Owed, send);
            check.Judge(state, events, earlier).ToList().ForEach(context.Violate);
            _ids.AddRange(events.Select(one => one.Id));
        }
    }

    private static async Task<List<RestoredEvent>> DrainAsync(
        string path,
        IEnumerable<(string Key, long Revision)> owed,
        RestoredRequest send
    )
    {
        // The run's receiver has ended. A new definition keeps the progress, so a worker can take its place.
        _ = await send("PUT", path, $$"""{"prefix":"{{DeliveryCheck.Prefix}}","onFailure":"stop","claimFor":"1h"}""");
        var (events, missing) = (new List<RestoredEvent>(), owed.ToHashSet());
        var hasMore = true;
        while (hasMore)
        {
            var before = events.Count;
            _ = await Until.IsAsync(
                _bound,
                async () =>
                {
                    _ = await send("POST", $"{path}/resume");
                    while (await TakeAsync(path, send) is [_, ..] taken)
                    {
                        events.AddRange(taken);
                        missing.ExceptWith(taken.Select(one => (one.Key, one.Revision)));
                    }

                    return missing.Count == 0 || events.Count > before;
                }
            );
            hasMore = missing.Count > 0 && events.Count > before;
        }

        return events;
    }

    private static async Task<List<RestoredEvent>> TakeAsync(string path, RestoredRequest send)
    {
        using var json = JsonDocument.Parse((await send("POST", $"{path}/take?most=1000")).Body);
        List<RestoredEvent> events =
        [
            .. json
                .RootElement.GetProperty("events")
                .EnumerateArray()
                .Select(one => new RestoredEvent(
                    one.GetProperty("id").GetString()!,
                    one.GetProperty("key").GetString()!,
                    one.GetProperty("revision").GetInt64()
                )),
        ];
        if (events.Count > 0)
        {
            var done = string.Join(',', events.Select(one => $"\"{one.Id}\""));
            var claim = json.RootElement.GetProperty("claim");
            _ = await send("POST", $"{path}/settle", $$"""{"claim":{{claim}},"done":[{{done}}]}""");
        }

        return events;
    }
}
