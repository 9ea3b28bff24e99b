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
    private const int MostKept = 10_000;

    /// <summary>
    /// For reads that may be stale: how long a response is cached, and how long a leader that did not respond is not
    /// queried again.
    /// </summary>
    private static readonly TimeSpan _keep = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _limitOfStale = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, (long Ms, long At)> _kept = new();
    private volatile Silence? _silence;

    /// <summary>
    /// Returns, by lease id, a lower bound of the remaining milliseconds. Leases whose time is unknown are omitted.
    /// </summary>
    /// <param name="request">The read.</param>
    /// <param name="ids">The leases.</param>
    /// <param name="revision">A revision by which all of them were created.</param>
    /// <param name="source">Queries the leader.</param>
    public async ValueTask<Dictionary<long, long>> OfAsync(
        RequestContext request, IEnumerable<long> ids, long revision, LeaseSource source)
    {
        var node = request.Node;
        if (OfLeader(node, ids, revision) is { } counted)
        {
            return counted;
        }

        var times = new Dictionary<long, long>();
var wanted = ids.ToHashSet();
        var mayBeStale = request.Options.Consistency != ReadConsistency.Linearizable;
        if (mayBeStale)
        {
            wanted.RemoveWhere(id => Kept(node.Time, id) is { } left && times.TryAdd(id, left));
        }

        if (wanted.Count > 0 && node.Consensus.Leadership.Leader is { } leader
            && !(mayBeStale && IsSilent(node.Time, leader)))
        {
            var begun = node.Time.GetTimestamp();
            var limit = mayBeStale ? _limitOfStale : _limit;
            foreach (var (asked, answer) in await AskAsync(node.Time, leader, wanted, limit, source))
            {
                Note(times, asked, revision, answer);
                Keep(answer, begun);
            }
        }

        return times;
    }

    /// <summary>Like <see cref="OfAsync"/>, but from local state only; null when this node does not lead.</summary>
    public static Dictionary<long, long>? OfLeader(NodeServices node, IEnumerable<long> ids, long revision)
    {
        if (node.Consensus.Leadership.Role != Role.Leader)
        {
            return null;
        }

        var times = new Dictionary<long, long>();
var wanted = ids.ToHashSet();
        Note(times, wanted, revision, LeaseListing.Find(node, wanted));
        return times;
    }

    /// <summary>
    /// Adds a response to <paramref name="times"/>. A lease that the leader does not list has ended, unless the leader
    /// has yet to apply its grant.
    /// </summary>
    private static void Note(
        Dictionary<long, long> times, IEnumerable<long> asked, long revision, Result.LeasesListed answer)
    {
        foreach (var id in answer.Revision >= revision ? asked : [])
        {
            times[id] = 0;
        }

        foreach (var lease in answer.Items)
        {
            times[lease.Id] = lease.RemainingMs;
        }
    }

    private static Result.LeasesListed Read(byte[] answer)
    {
        using var json = JsonDocument.Parse(answer);
        var items = json.RootElement.GetProperty("items").EnumerateArray().Select(static item =>
            new ListedLease(
                item.GetProperty("id").GetInt64(), TtlMs: 0, item.GetProperty("remainingMs").GetInt64(), Owner: null));
        return new Result.LeasesListed(json.RootElement.GetProperty("revision").GetInt64(), [.. items], Next: null);
    }

    private async Task<(long[] Asked, Result.LeasesListed Answer)[]> AskAsync(
        TimeProvider time, Member leader, HashSet<long> ids, TimeSpan limit, LeaseSource source)
    {
        using var end = new CancellationTokenSource(limit, time);
        try
        {
            return await Task.WhenAll(
                ids.Chunk(LeaseListing.MostIds).Select(
                    async some => (some, Read(await source(leader, some, end.Token)))));
        }
        catch (Exception silent) when (silent is OperationCanceledException or HttpRequestException
            or SocketException or IOException or InvalidOperationException or JsonException or KeyNotFoundException)
        {
            // A leader of an earlier version rejects the request, which is also handled here.
            _silence = new Silence(leader.Id, time.GetTimestamp());
            return [];
        }
    }

    private bool IsSilent(TimeProvider time, Member leader) =>
        _silence is { } last && last.Leader == leader.Id && time.GetElapsedTime(last.At) < _keep;

    private long? Kept(TimeProvider time, long id) =>
        _kept.TryGetValue(id, out var kept) && time.GetElapsedTime(kept.At) is var age
            && age < _keep && age.TotalMilliseconds < kept.Ms
            ? kept.Ms - (long)age.TotalMilliseconds
            : null;

    private void Keep(Result.LeasesListed answer, long at)
    {
        if (_kept.Count > MostKept)
        {
            _kept.Clear();
        }

        foreach (var lease in answer.Items)
        {
            _kept[lease.Id] = (lease.RemainingMs, at);
        }
    }

    private sealed record Silence(string Leader, long At);
}
