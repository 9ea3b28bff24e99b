using System.Collections.Concurrent;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Api;

/// <summary>
/// The accounts of this node's callers, by name. An account tracks a caller's usage against its rate limits. A renewed
/// JWT has the same name, and so the same account. Callers without limits have accounts too, so that an operator sees
/// who causes load.
/// </summary>
/// <param name="capacity">How many accounts it holds before new users of an issuer share one.</param>
internal sealed class CallerAccounts(int capacity, TimeProvider time) : ICollector
{
    public const int MaxCapacity = 100_000;

    public const int MaxReported = 20;

    /// <summary>
    /// The bytes of heap that allow one account. An account takes less than 1 KiB, so a full table takes less than a
    /// sixteenth of the heap.
    /// </summary>
    private const int HeapPerAccount = 16 << 10;

    private static readonly TimeSpan _sweepInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _sweepIntervalWhenFull = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, CallerAccount> _accounts = new(StringComparer.Ordinal);
    private readonly long[] _rejections = new long[CallerLimits.Names.Length];
    private readonly Lock _adding = new();
    private long _sweptAt = time.GetTimestamp();
    private int _count;

    public static int CapacityFor(long heap) => (int)Math.Min(MaxCapacity, heap / HeapPerAccount);

    /// <summary>Admits a request.</summary>
    /// <param name="account">The account that the request must leave when it ends; null if it is rejected.</param>
    /// <param name="isShort">Whether it is known to end by itself, unlike a feed.</param>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? Enter(Caller caller, RequestKind kind, out CallerAccount? account, bool isShort = false)
    {
        // A signed-in user's feeds may use up the limit on open requests. Short requests may exceed it by an eighth, so
        // that the user can still write.
        var spareSlots = isShort && caller.Issuer is not null ? (caller.Limits.Open ?? 0) / 8 : 0;
        Problem? rejection;
        // TryEnter returns false only if a sweep has just removed the account. Then look it up again.
        do
        {
            account = _accounts.GetValueOrDefault(caller.Name) ?? Add(caller);
        } while (!account.TryEnter(caller.Limits, kind, out rejection, spareSlots));

        account = rejection is null ? account : null;
        return rejection;
    }

    /// <summary>The callers that caused the most load in the last minute, the busiest first.</summary>
    public IEnumerable<(string Name, CallerUsage Usage, long Open)> Busiest() =>
        _accounts
            .Select(static entry => (entry.Value.Name, Report: entry.Value.Report()))
            .Select(static entry => (entry.Name, entry.Report.Usage, entry.Report.Open))
            .Where(static entry => entry.Usage != default || entry.Open > 0)
            .OrderByDescending(static entry => entry.Usage.Load + entry.Open)
            .ThenBy(static entry => entry.Name, StringComparer.Ordinal)
            .Take(MaxReported);

    public void CountRejection(Limit limit) => Interlocked.Increment(ref _rejections[(int)limit]);

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        for (var limit = 0; limit < _rejections.Length; limit++)
        {
            writer.Count(Series.LimitedRequests, Volatile.Read(ref _rejections[limit]), CallerLimits.Names[limit]);
        }

        return default;
    }

    private CallerAccount Add(Caller caller)
    {
        lock (_adding)
        {
            Sweep();
            if (_accounts.TryGetValue(caller.Name, out var account))
            {
                return account;
            }

            // Only administrators make tokens, but anybody may be able to register at an issuer (an identity provider).
            // So when the table is full, its new users share one account, which bounds the memory.
            var name = _count >= capacity && caller.Issuer is { } issuer ? $"{issuer}:*" : caller.Name;
            if (!_accounts.TryGetValue(name, out account))
            {
                _accounts[name] = account = new CallerAccount(name, this, time);
                _count++;
            }

            return account;
        }
    }

    /// <summary>Removes idle accounts, if that is due. Only new callers add any, so no timer is needed.</summary>
    private void Sweep()
    {
        var isFull = _count >= capacity;
        if (time.GetElapsedTime(_sweptAt) < (isFull ? _sweepIntervalWhenFull : _sweepInterval))
        {
            return;
        }

        _sweptAt = time.GetTimestamp();
        foreach (var (name, account) in _accounts)
        {
            // An account agrees to its removal only if a new one would treat its caller in the same way. In a full
            // table, that may lose its usage of the last minute.
            if (account.TryRemove(evenIfRecent: isFull) && _accounts.TryRemove(name, out _))
            {
                _count--;
            }
        }
    }
}
