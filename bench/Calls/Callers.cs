using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;
using RaftCluster.Client;

namespace RaftCluster.Bench.Calls;

/// <summary>Makes every kind of call repeatedly, each with its own client and default options.</summary>
internal sealed class Callers : IAsyncDisposable
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _timeLimit = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _end = new();
    private readonly Dictionary<string, Kind> _kinds = [];
    private readonly List<Task> _running = [];
    private readonly string _name;
    private readonly Uri[] _endpoints;
    private readonly Action<string, bool, TimeSpan>? _report;

    /// <param name="name">What this round's keys, locks and subscription begin with.</param>
    /// <param name="endpoints">All nodes. The first one will freeze.</param>
    /// <param name="survivors">The others. Changes for feeds, configuration and workers are written there.</param>
    /// <param name="report">Gets each call's kind, success and duration. An event's duration is zero.</param>
    internal Callers(string name, Uri[] endpoints, Uri[] survivors, Action<string, bool, TimeSpan>? report = null)
    {
        _report = report;
        _name = name;
        _endpoints = endpoints;
        var session = new ReadOptions { Consistency = Consistency.Session };
        Repeat("linearizable read", client => client.GetAsync(name, null, End));
        Repeat("session read", client => client.GetAsync(name, session, End));
        Repeat("write", client => client.PutAsync(name, new byte[1], null, End));
        for (var rival = 0; rival < 2; rival++)
        {
            Repeat(
                "lock wait",
                async client => await HoldAsync(await client.Locks.AcquireAsync($"{name}/l", null, End))
            );
            Repeat(
                "election",
                async client => await HoldAsync(await client.Elections.CampaignAsync(name, "", null, End))
            );
        }

        Follow("feed", client => client.Follow(new() { Table = "kv", Prefix = $"{name}/changes/" }));
        Follow("worker", client => client.Subscriptions[name].Take(null, End));
        Start("configuration", (_, served) => WatchConfigurationAsync(() => served(TimeSpan.Zero)));
        _running.Add(ChangeAsync(survivors));
    }

    private CancellationToken End => _end.Token;

    /// <summary>Waits until every kind has had a success after a moment.</summary>
    /// <exception cref="TimeoutException">One has had none for a minute.</exception>
    internal async Task ServeSinceAsync(long moment, CancellationToken stop)
    {
        while (_kinds.FirstOrDefault(kind => !kind.Value.Successes.Any(at => at > moment)).Key is { } stalled)
        {
            if (Stopwatch.GetElapsedTime(moment) > _timeLimit)
            {
                throw new TimeoutException($"No {stalled} has succeeded for {_timeLimit.TotalSeconds} s.");
            }

            await Task.Delay(_pause, stop);
        }
    }

    internal List<Gap> GapsSince(long moment) =>
        [
            .. _kinds.Select(kind =>
            {
                var times = kind.Value.Successes.Where(at => at > moment).Append(moment).Order().ToList();
                var longest = times.Zip(times.Skip(1), Stopwatch.GetElapsedTime).Max();
                return new Gap(kind.Key, longest, kind.Value.Failures.Count);
            }),
        ];

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _end.Dispose();
    }

    private void Repeat(string kind, Func<RaftClusterClient, Task> call) =>
        Start(
            kind,
            async (client, served) =>
            {
                var startedAt = Stopwatch.GetTimestamp();
                await call(client);
                served(Stopwatch.GetElapsedTime(startedAt));
            }
        );

    private void Follow<T>(string kind, Func<RaftClusterClient, IAsyncEnumerable<T>> events) =>
        Start(
            kind,
            async (client, served) =>
            {
                await foreach (var _ in events(client).WithCancellation(End))
                {
                    served(TimeSpan.Zero);
                }
            }
        );

    private void Start(string name, Func<RaftClusterClient, Action<TimeSpan>, Task> work)
    {
        _ = _kinds.TryAdd(name, new Kind());
        var kind = _kinds[name];
        _running.Add(
            Task.Run(async () =>
            {
                using var client = new RaftClusterClient(_endpoints);
                while (true)
                {
                    try
                    {
                        await work(
                            client,
                            took =>
                            {
                                kind.Successes.Enqueue(Stopwatch.GetTimestamp());
                                _report?.Invoke(name, true, took);
                            }
                        );
                    }
                    catch (RaftClusterException failed)
                    {
                        kind.Failures.Enqueue(failed);
                        _report?.Invoke(name, false, TimeSpan.Zero);
                    }

                    await Task.Delay(_pause, End);
                }
            })
        );
    }

    /// <summary>Holds the lock long enough for the rival to wait in the queue.</summary>
    private async Task HoldAsync(IAsyncDisposable held)
    {
        await using (held)
        {
            await Task.Delay(_pause * 2, End);
        }
    }

    private async Task WatchConfigurationAsync(Action served)
    {
        var configuration = new ConfigurationBuilder()
            .AddRaftCluster(
                $"{_name}/changes/",
                source =>
                {
                    Array.ForEach(_endpoints, endpoint => source.Settings.Endpoints.Add(endpoint.ToString()));
                    source.KeepLocalCopy = false;
                    source.Optional = true;
                }
            )
            .Build();
        using ((IDisposable)configuration)
        using (ChangeToken.OnChange(configuration.GetReloadToken, served))
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, End);
        }
    }

    private async Task ChangeAsync(Uri[] survivors)
    {
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [.. survivors],
                FollowLeader = false,
                Patience = _timeLimit,
            }
        );
        for (var key = 0; ; key++)
        {
            _ = await client.PutAsync($"{_name}/changes/{key}", "1"u8.ToArray(), null, End);
            await Task.Delay(_pause, End);
        }
    }

    private sealed class Kind
    {
        internal ConcurrentQueue<long> Successes { get; } = new();

        internal ConcurrentQueue<Exception> Failures { get; } = new();
    }
}
