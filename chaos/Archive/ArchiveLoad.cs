using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Sites;
using static RaftCluster.Chaos.Archive.ArchiveHistory;

namespace RaftCluster.Chaos.Archive;

/// <summary>The clients of <c>chaos archive</c>. They record what they did in the history.</summary>
/// <param name="cluster">The cluster that archives.</param>
/// <param name="partner">The other site of the shared table.</param>
/// <param name="history">Receives the records.</param>
internal sealed class ArchiveLoad(Site cluster, Site partner, ArchiveHistory history)
{
    /// <summary>The path of the subscription to the ordinary table.</summary>
    public const string Subscription = "/v1/subscriptions/worker";

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The worker is slower than the writer, so that each moment has unfinished events.</summary>
    private static readonly TimeSpan _workerPause = TimeSpan.FromMilliseconds(500);

    private int _lastKey;

    /// <summary>Creates the tables, the link between the sites, and the subscription.</summary>
    public async Task PrepareAsync(SiteLinks links)
    {
        var sites = $$"""{"sites":["{{cluster.Name}}","{{partner.Name}}"],"conflicts":"newest"}""";
        _ = await cluster.InsistAsync("PUT", $"/v1/tables/{OrdinaryTable}", "{}");
        _ = await cluster.InsistAsync("PUT", $"/v1/tables/{LeaderlessTable}", """{"leaderless":{}}""");
        _ = await cluster.InsistAsync("PUT", $"/v1/tables/{SharedTable}", sites);
        await links.LinkAsync();
        _ = await partner.InsistAsync("GET", $"/v1/tables/{SharedTable}");

        // A claim that expires counts as a failed attempt, and the default backoff soon reaches minutes.
        var retries = string.Join(',', Enumerable.Repeat("\"1s\"", 10));
        var definition = $$"""{"table":"{{OrdinaryTable}}","claimFor":"3s","retries":[{{retries}}]}""";
        _ = await cluster.InsistAsync("PUT", Subscription, definition);
    }

    /// <summary>Runs all clients until the token is cancelled.</summary>
    public Task RunAsync(CancellationToken end)
    {
        async Task RepeatAsync(TimeSpan pause, Func<Task> step)
        {
            while (!end.IsCancellationRequested)
            {
                await step();
                await Until.PassedAsync(pause, end);
            }
        }

        return Task.WhenAll(
            RepeatAsync(_pause, () => WriteAsync(OrdinaryTable)),
            RepeatAsync(_pause, () => WriteAsync(SharedTable)),
            RepeatAsync(_pause, () => WriteAsync(LeaderlessTable)),
            // These rows count from the revision at which they arrive, which only the feed knows.
            RepeatAsync(4 * _pause, () => PutAsync(partner, SharedTable, NextKey())),
            RepeatAsync(_workerPause, () => WorkAsync(cluster, 5, each => history.Settled.TryAdd(each, Now))),
            RepeatAsync(_workerPause, RecordBackupAsync)
        );
    }

    /// <summary>Claims a batch of events, reports each, and settles them.</summary>
    /// <returns>How many events there were.</returns>
    public static async Task<int> WorkAsync(Site site, int max, Func<(string Key, long Revision), bool> report)
    {
        if (await site.SendAsync("POST", $"{Subscription}/take?most={max}") is not { Fate: Fate.Done, Json: var batch })
        {
            return 0;
        }

        var events = batch.GetProperty("events").EnumerateArray().ToList();
        foreach (var each in events)
        {
            _ = report((each.GetProperty("key").GetString()!, each.GetProperty("revision").GetInt64()));
        }

        if (events.Count > 0)
        {
            var ids = string.Join(',', events.Select(static each => each.GetProperty("id").GetRawText()));
            var body = $$"""{"claim":{{batch.GetProperty("claim").GetRawText()}},"done":[{{ids}}]}""";
            _ = await site.SendAsync("POST", $"{Subscription}/settle", body);
        }

        return events.Count;
    }

    /// <summary>Reads the clients' changes from the feed, after the clients have stopped.</summary>
    public async Task ReadFeedAsync()
    {
        var last = await cluster.RevisionAsync();
        for (long next = 1; next <= last; )
        {
            var target = $"/v1/changes?from={next}";
            var response =
                await Until.HasAsync(TimeSpan.FromMinutes(1), () => TryReadAsync(target), CancellationToken.None)
                ?? throw new HarnessException($"no node serves {target}");
            if (response.Http!.Status == 204)
            {
                return;
            }

            history.Feed.AddRange(response.Json.GetProperty("events").EnumerateArray().SelectMany(ChangesOf));
            next = response.Json.GetProperty("next").GetInt64();
        }

        // A node that lags reports no changes too, so 204 counts only from one that has the last revision.
        async Task<SiteAnswer?> TryReadAsync(string target)
        {
            var response = await cluster.SendAsync("GET", target, null, ("Accept", "application/json"));
            var isEnd =
                response.Http is { Status: 204 } http
                && long.Parse(http.Headers["Raft-Revision"], CultureInfo.InvariantCulture) >= last;
            return isEnd || response.Http?.Status == 200 ? response : null;
        }
    }

    private static DateTimeOffset Now => DateTimeOffset.UtcNow;

    private static IEnumerable<ArchiveChange> ChangesOf(JsonElement transaction) =>
        transaction
            .GetProperty("changes")
            .EnumerateArray()
            .Where(static change => change.GetProperty("table").GetString() is OrdinaryTable or SharedTable)
            .Select(change => new ArchiveChange(
                transaction.GetProperty("revision").GetInt64(),
                transaction.GetProperty("at").GetDateTimeOffset(),
                change.GetProperty("table").GetString()!,
                change.GetProperty("key").GetString()!,
                change.GetProperty("op").GetString() == "delete"
            ));

    private static Task<SiteAnswer> PutAsync(Site site, string table, string key) =>
        site.SendAsync("PUT", $"/v1/tables/{table}/rows/{key}", $$"""{"v":"{{key}}"}""");

    private string NextKey() => $"key-{Interlocked.Increment(ref _lastKey)}";

    /// <summary>Puts a new row. In tables with a leader, it deletes every tenth row again after a pause.</summary>
    private async Task WriteAsync(string table)
    {
        var key = NextKey();
        var begin = Now;
        var put = await PutAsync(cluster, table, key);
        history.Writes.Enqueue(new(table, key, IsDelete: false, put.Fate, begin, Now));
        if (put.Fate == Fate.Done && table != LeaderlessTable && key.EndsWith('0'))
        {
            await Task.Delay(_pause);
            begin = Now;
            var delete = await cluster.SendAsync("DELETE", $"/v1/tables/{table}/rows/{key}");
            history.Writes.Enqueue(new(table, key, IsDelete: true, delete.Fate, begin, Now));
        }
    }

    private async Task RecordBackupAsync()
    {
        if (
            await cluster.SendAsync("GET", "/v1/cluster") is { Fate: Fate.Done } status
            && status.Json.TryGetProperty("backup", out var backup)
            && backup.TryGetProperty("at", out var at)
        )
        {
            _ = history.BackupTimes.TryAdd(backup.GetProperty("revision").GetInt64(), at.GetDateTimeOffset());
        }
    }
}
