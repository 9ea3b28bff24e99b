using System.Collections.Concurrent;
using System.Diagnostics;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// Clients that retry additions and write under a lock, behind a load balancer whose backup is the second site. When
/// the balancer switches, it drops the responses that are under way, as if it had closed their connections.
/// </summary>
internal sealed class BalancedClients(IReadOnlyList<Site> sites)
{
    private const string Homed = "accounts";
    private const string Merged = "totals";
    private const int Adders = 4;
    private const int Holders = 2;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(30);

    /// <summary>A retry that began this soon after a table's initial copy may get an unknown outcome.</summary>
    private static readonly TimeSpan _doubtAfterCopy = TimeSpan.FromSeconds(10);

    private readonly ConcurrentQueue<Violation> _violations = new();
    private readonly ConcurrentDictionary<(string Table, string Key), int> _sums = new();
    private readonly ConcurrentQueue<(long Order, long Fence)> _fencedWrites = new();
    private readonly ConcurrentQueue<long> _acknowledgedAt = new();
    private volatile int _switches;
    private int _movedReplays;
    private int _staleFences;

    public IReadOnlyCollection<Violation> Violations => _violations;

    public string Summary { get; private set; } = "";

    private Site Chosen => sites[_switches % 2];

    /// <summary>Runs the clients through planned failovers and failbacks, and checks what they were told.</summary>
    public async Task RunAsync(FailoverDrill drill, int cycles)
    {
        foreach (var (table, like) in new[] { (Homed, SiteLoad.Home), (Merged, SiteLoad.Sums) })
        {
            _ = await sites[0].InsistAsync("PUT", $"/v1/tables/{table}", SiteLoad.Definition(like, sites));
            for (var client = 0; client < Adders; client++)
            {
                _ = await sites[1].InsistAsync("PUT", RowOf(table, $"{client}"), """{"v":0,"marks":{}}""");
                _ = await sites[0].InsistAsync("GET", RowOf(table, $"{client}"));
            }
        }

        await Task.Delay(_doubtAfterCopy);
        using var end = new CancellationTokenSource();
        List<Task> clients =
        [
            RepeatAsync(CheckHealthAsync, end.Token),
            .. Enumerable.Range(0, Adders).Select(client => RepeatAsync(() => AddAsync(client, end.Token), end.Token)),
            .. Enumerable.Range(0, Holders).Select(holder => RepeatAsync(() => HoldAsync(holder), end.Token)),
        ];
        try
        {
            await AwaitProgressAsync(sites[0]);
            _acknowledgedAt.Clear();
            for (var cycle = 0; cycle < cycles && _violations.IsEmpty; cycle++)
            {
                var first = await AcquireKeptLockAsync(sites[0]);
                await drill.FailOverAsync(isForced: false);
                await AwaitProgressAsync(sites[1]);
                await RequireStaleAsync(first);
                var second = await AcquireKeptLockAsync(sites[1]);
                await drill.FailBackAsync();
                await AwaitProgressAsync(sites[0]);
                await RequireStaleAsync(first, second);
            }
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(clients);
        }

        await JudgeAsync(cycles);
    }

    private static string RowOf(string table, string key) => $"/v1/tables/{table}/rows/{key}";

    private static string LockOf(string name, string owner) =>
        $"/v1/locks/{name}?ttl=5m&guard={name}&guard-table={Homed}&owner={owner}";

    private static string Addition(string table, string key) =>
        $$"""{"then":[{"op":"add","table":"{{table}}","key":"{{key}}","column":"v"}]}""";

    private static async Task RepeatAsync(Func<Task> step, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            await step();
            await Until.PassedAsync(_pace, end);
        }
    }

    private static async Task<long> AcquireKeptLockAsync(Site site) =>
        (await site.InsistAsync("PUT", LockOf("kept", "sleeper"))).GetProperty("fence").GetInt64();

    private async Task CheckHealthAsync()
    {
        var isReady = (await sites[0].SendAsync("GET", "/readyz?sites=true")).Fate == Fate.Done;
        _switches += isReady == (Chosen == sites[0]) ? 0 : 1;
    }

    /// <summary>Retries a write until a site decides it.</summary>
    /// <remarks><paramref name="delay"/> delays the first successful response on its way to the client.</remarks>
    private async Task<SiteAnswer> SendAsync(string body, (string, string)[] headers, Func<Task>? delay = null)
    {
        var (key, started) = (Guid.NewGuid().ToString("N"), Stopwatch.GetTimestamp());
        Site? inDoubtAt = null;
        while (true)
        {
            var (switches, site, age) = (_switches, Chosen, Stopwatch.GetElapsedTime(started));
            var repeat = inDoubtAt is null ? "false" : $"true; age={(long)age.TotalMilliseconds}";
            var answer = await site.SendAsync(
                "POST",
                "/v1/txn",
                body,
                [("Idempotency-Key", key), ("Idempotency-Repeat", repeat), .. headers]
            );
            await (delay is not null && inDoubtAt is null && answer.Fate == Fate.Done ? delay() : Task.CompletedTask);
            if (switches != _switches || answer.Fate == Fate.Unknown)
            {
                inDoubtAt ??= site;
            }
            else if (answer.Http is { Status: < 500 and not 429 } http)
            {
                var hasMoved = inDoubtAt is not null && inDoubtAt != site && http.Headers.ContainsKey("Raft-Replayed");
                _ = Interlocked.Add(ref _movedReplays, hasMoved ? 1 : 0);
                return answer;
            }

            await Task.Delay(age < _bound ? _pace : throw new HarnessException($"{body} gets {answer.Http?.Text}"));
        }
    }

    /// <summary>One client of each table loses all its responses in a switch, so that each switch has retries.</summary>
    private async Task AddAsync(int client, CancellationToken end)
    {
        var (table, key, switches) = (client % 2 == 0 ? Homed : Merged, $"{client}", _switches);
        var answer = await SendAsync(Addition(table, key), [], client < 2 ? null : AwaitSwitchAsync);
        Require(answer.Fate == Fate.Done, Promise.ExactlyOnce, $"{table}/{key}", "an addition", answer.Http!.Text);
        _sums[(table, key)] = _sums.GetValueOrDefault((table, key)) + 1;
        if (client == 0)
        {
            _acknowledgedAt.Enqueue(Stopwatch.GetTimestamp());
        }

        Task AwaitSwitchAsync() =>
            Until.IsAsync(_bound, () => Task.FromResult(switches != _switches || end.IsCancellationRequested));
    }

    /// <summary>The sum that a write returns is its place in the order of all holders' writes.</summary>
    private async Task HoldAsync(int holder)
    {
        var site = Chosen;
        if (await site.SendAsync("PUT", LockOf("pay", $"{holder}")) is not { Fate: Fate.Done } grant)
        {
            return;
        }

        var fence = grant.Json.GetProperty("fence").GetInt64();
        for (var writes = 0; writes < 3; writes++)
        {
            if (await SendAsync(Addition(Homed, "pay"), [("Raft-Fence", $"pay;{fence}")]) is { Fate: Fate.Done } done)
            {
                _fencedWrites.Enqueue((done.Json.GetProperty("results")[0].GetProperty("value").GetInt64(), fence));
            }
        }

        _ = await site.SendAsync("DELETE", $"/v1/locks/pay?fence={fence}");
    }

    private async Task AwaitProgressAsync(Site at)
    {
        var (additions, fenced) = (_acknowledgedAt.Count + 2, _fencedWrites.Count);
        if (
            !await Until.IsAsync(
                _bound,
                () => Task.FromResult(Chosen == at && _acknowledgedAt.Count > additions && _fencedWrites.Count > fenced)
            )
        )
        {
            throw new HarnessException($"the clients make no progress at {at.Name}");
        }
    }

    private async Task RequireStaleAsync(params long[] fences)
    {
        foreach (var (fence, site) in fences.SelectMany(_ => sites, static (fence, site) => (fence, site)))
        {
            var answer = await site.SendAsync("PUT", RowOf(Homed, "kept"), "{}", ("Raft-Fence", $"kept;{fence}"));
            _staleFences += answer.Fate == Fate.Refused ? 1 : 0;
            Require(
                answer.Fate != Fate.Done,
                Promise.LocksExclude,
                site.Name,
                $"that the fence {fence} is stale",
                "a write"
            );
        }
    }

    private async Task JudgeAsync(int cycles)
    {
        var fences = _fencedWrites.Order().Select(static write => write.Fence).ToList();
        foreach (var (earlier, later) in fences.Zip(fences.Skip(1)))
        {
            Require(later >= earlier, Promise.LocksExclude, "pay", $"no fence below {earlier}", $"{later}");
        }

        // A site that has the marks of both has all their earlier writes.
        _sums[(Homed, "pay")] = fences.Count;
        foreach (var site in sites.Take(2))
        {
            _ = await site.InsistAsync("PUT", RowOf(Merged, site.Name), """{"v":0,"marks":{}}""");
            await Task.WhenAll(sites.Select(other => other.InsistAsync("GET", RowOf(Merged, site.Name))));
        }

        foreach (var site in sites)
        {
            foreach (var ((table, key), sum) in _sums)
            {
                var found = (await site.InsistAsync("GET", RowOf(table, key))).GetProperty("v").GetInt32();
                Require(found == sum, Promise.ExactlyOnce, $"{table}/{key} at {site.Name}", $"{sum}", $"{found}");
            }
        }

        var pause = _acknowledgedAt.Zip(_acknowledgedAt.Skip(1), Stopwatch.GetElapsedTime).Max();
        Summary =
            $"{cycles} cycles, {_sums.Values.Sum()} additions ({fences.Count} under a lock), "
            + $"{_movedReplays} replayed at the other site, {_staleFences} stale fences rejected, "
            + $"longest pause {(long)pause.TotalMilliseconds} ms";
        if (_movedReplays == 0 && _violations.IsEmpty)
        {
            throw new HarnessException("no retry has moved to another site");
        }
    }

    private void Require(bool holds, Promise promise, string subject, string expected, string found)
    {
        if (!holds)
        {
            _violations.Enqueue(new(promise, subject, expected, found));
        }
    }
}
