using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Queries the leader for the remaining times of some leases, and returns its list of leases as JSON.
/// </summary>
internal delegate ValueTask<byte[]> LeaseSource(Member leader, long[] ids, CancellationToken cancellation);

/// <summary>
/// Gives reads the remaining time of their rows' leases. Renewals are not logged, so a follower queries the leader. A
/// read never fails because of that: if the leader does not respond, the time is omitted.
/// </summary>
internal sealed class LeaseTimes
{
    private const int MaxCached = 10_000;

    /// <summary>
    /// For reads that may be stale: how long a response is cached, and how long a leader that did not respond is not
    /// queried again.
    /// </summary>
    private static readonly TimeSpan _cacheLifetime = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _staleReadTimeout = TimeSpan.FromMilliseconds(250);

    // By lease id: the remaining milliseconds that the leader reported, and the timestamp at which it was queried.
    private readonly ConcurrentDictionary<long, (long Ms, long At)> _cache = new();
    private volatile FailedQuery? _lastFailure;

    /// <summary>
    /// Returns, by lease id, a lower bound of the milliseconds that remained when the request arrived. So only a cached
    /// time, which is older than that, is reduced by its age. Leases whose time is unknown are omitted.
    /// </summary>
    /// <param name="revision">A revision by which all of them were created.</param>
    public async ValueTask<Dictionary<long, long>> GetAsync(
        RequestContext request,
        IEnumerable<long> ids,
        long revision,
        LeaseSource source
    )
    {
        var node = request.Node;
        if (GetIfLeader(node, ids, revision) is { } localTimes)
        {
            return localTimes;
        }

        var times = new Dictionary<long, long>();
        var needed = ids.ToHashSet();
        var mayBeStale = request.Options.Consistency != ReadConsistency.Linearizable;
        if (mayBeStale)
        {
            TakeFromCache(node.Time, needed, times);
        }

        // Query the leader for the rest. A read that may be stale does not wait for a leader that has just failed to
        // respond.
        if (
            needed.Count > 0
            && node.Consensus.Leadership.Leader is { } leader
            && !(mayBeStale && FailedRecently(node.Time, leader))
        )
        {
            var started = node.Time.GetTimestamp();
            var limit = mayBeStale ? _staleReadTimeout : _timeout;
            foreach (var (requested, response) in await QueryLeaderAsync(node.Time, leader, needed, limit, source))
            {
                AddTimes(times, requested, revision, response);
                AddToCache(response, started);
            }
        }

        return times;
    }

    /// <summary>Like <see cref="GetAsync"/>, but from local state only; null when this node does not lead.</summary>
    public static Dictionary<long, long>? GetIfLeader(NodeServices node, IEnumerable<long> ids, long revision)
    {
        if (node.Consensus.Leadership.Role != Role.Leader)
        {
            return null;
        }

        var times = new Dictionary<long, long>();
        var needed = ids.ToHashSet();
        AddTimes(times, needed, revision, LeaseListing.Find(node, needed));
        return times;
    }

    /// <summary>
    /// Adds a response to <paramref name="times"/>. A requested lease that the leader does not list has ended, and gets
    /// 0. That holds only if the leader has reached <paramref name="revision"/>, by which all of them were created.
    /// </summary>
    private static void AddTimes(
        Dictionary<long, long> times,
        IEnumerable<long> requested,
        long revision,
        Result.LeasesListed response
    )
    {
        if (response.Revision >= revision)
        {
            foreach (var id in requested)
            {
                times[id] = 0;
            }
        }

        foreach (var lease in response.Items)
        {
            times[lease.Id] = lease.RemainingMs;
        }
    }

    private static Result.LeasesListed Read(byte[] response)
    {
        using var json = JsonDocument.Parse(response);
        var items = json
            .RootElement.GetProperty("items")
            .EnumerateArray()
            .Select(static item => new ListedLease(
                item.GetProperty("id").GetInt64(),
                TtlMs: 0,
                item.GetProperty("remainingMs").GetInt64(),
                Owner: null
            ));
        return new Result.LeasesListed(json.RootElement.GetProperty("revision").GetInt64(), [.. items], Next: null);
    }

    // Queries the leases in chunks, and returns each chunk with its response; nothing if any query fails.
    private async Task<(long[] Requested, Result.LeasesListed Response)[]> QueryLeaderAsync(
        TimeProvider time,
        Member leader,
        HashSet<long> ids,
        TimeSpan limit,
        LeaseSource source
    )
    {
        using var end = new CancellationTokenSource(limit, time);
        try
        {
            return await Task.WhenAll(
                ids.Chunk(LeaseListing.MaxIds)
                    .Select(async chunk => (chunk, Read(await source(leader, chunk, end.Token))))
            );
        }
        catch (Exception exception)
            when (exception
                    is OperationCanceledException
                        or HttpRequestException
                        or SocketException
                        or IOException
                        or InvalidOperationException
                        or JsonException
                        or KeyNotFoundException
            )
        {
            _lastFailure = new FailedQuery(leader.Id, time.GetTimestamp());
            return [];
        }
    }

    private bool FailedRecently(TimeProvider time, Member leader) =>
        _lastFailure is { } last && last.Leader == leader.Id && time.GetElapsedTime(last.At) < _cacheLifetime;

    // Moves the leases that are cached from those that are needed to the times.
    private void TakeFromCache(TimeProvider time, HashSet<long> needed, Dictionary<long, long> times) =>
        needed.RemoveWhere(id => FindCached(time, id) is { } left && times.TryAdd(id, left));

    // The cached time less its age; null if there is none, it is too old, or it has run out.
    private long? FindCached(TimeProvider time, long id)
    {
        if (!_cache.TryGetValue(id, out var cached))
        {
            return null;
        }

        var age = time.GetElapsedTime(cached.At);
        var isUsable = age < _cacheLifetime && age.TotalMilliseconds < cached.Ms;
        return isUsable ? cached.Ms - (long)age.TotalMilliseconds : null;
    }

    private void AddToCache(Result.LeasesListed response, long at)
    {
        if (_cache.Count > MaxCached)
        {
            _cache.Clear();
        }

        foreach (var lease in response.Items)
        {
            _cache[lease.Id] = (lease.RemainingMs, at);
        }
    }

    private sealed record FailedQuery(string Leader, long At);
}
