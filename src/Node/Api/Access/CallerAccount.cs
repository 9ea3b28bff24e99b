using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// One caller's account on this node: a balance for each of its rates, what it has open, and its recent usage. A
/// request passes while the balances are above zero, and its true cost is charged afterwards. So no request is too
/// large for a limit. Thread-safe.
/// </summary>
/// <remarks>
/// Each rate is a token bucket. For example, with a limit of 1 MiB a second, a read of 3 MiB passes, and leaves a debt
/// of two seconds, during which further reads are rejected. Exempt requests renew or release what the caller holds,
/// such as a lock. The ordinary limits must not stop them, so they have a balance of their own.
/// </remarks>
internal sealed class CallerAccount(string name, CallerAccounts owner, TimeProvider time)
{
    /// <summary>How often a long request looks up whether its caller's limits were changed.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    /// <summary>The lowest rate of renewals and releases, so that a caller that is slowed keeps its locks.</summary>
    private const long MinExemptRate = 20;

    /// <summary>How many seconds of that rate a caller may save up, to release many locks at once.</summary>
    private const long ExemptBurstSeconds = 10;

    private readonly Lock _gate = new();
    private readonly UsageWindow _usage = new(time);

    // Indexed by Limit; null for a rate that has no limit. The rates are the limits before Limit.Open.
    private readonly TokenBucket?[] _balances = new TokenBucket?[(int)Limit.Open];

    // The balance of exempt requests; null if requests have no limit.
    private TokenBucket? _exempt;
    private CallerLimits _limits = CallerLimits.None;
    private long _refreshedAt = time.GetTimestamp();
    private long _open;
    private bool _isRemoved;

    public string Name => name;

    /// <summary>How many of its requests are open.</summary>
    public long Open => Volatile.Read(ref _open);

    /// <summary>Admits a request. If it passes, it counts as open until <see cref="Leave"/>.</summary>
    /// <param name="rejection">Why it may not pass; null if it may.</param>
    /// <param name="spareSlots">By how many requests it may exceed the limit <c>open</c>.</param>
    /// <returns>False if the account was removed from its table meanwhile, and nothing was decided.</returns>
    public bool TryEnter(CallerLimits limits, RequestKind kind, out Problem? rejection, long spareSlots = 0)
    {
        lock (_gate)
        {
            rejection = null;
            if (_isRemoved)
            {
                return false;
            }

            Apply(limits);
            rejection = Enter(kind, spareSlots);
            return true;
        }
    }

    /// <summary>Admits a further request that an open one carries, such as a watch on its stream.</summary>
    /// <returns>Why it may not pass; null if it counts as open until <see cref="Leave"/>.</returns>
    public Problem? Enter(RequestKind kind, long spareSlots = 0)
    {
        lock (_gate)
        {
            var rejection = kind == RequestKind.Exempt ? TryTakeExempt() : CheckOrdinary(kind, spareSlots);
            if (rejection is null)
            {
                _open++;
                Charge(Limit.Requests, 1);
            }

            return rejection;
        }
    }

    /// <summary>Admits a further request that an open one carries, and that needs no slot of its own.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitRequest()
    {
        lock (_gate)
        {
            var rejection = Check(Limit.Requests);
            Charge(Limit.Requests, rejection is null ? 1 : 0);
            return rejection;
        }
    }

    /// <summary>
    /// Applies the limits of an ordinary write to a request that entered as exempt, but turns out to release nothing.
    /// </summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitWithoutExemption()
    {
        lock (_gate)
        {
            // It is charged already, so a balance of zero is enough, and only a debt rejects it. Check the requests
            // first, and then the written bytes.
            var rate = DebtOf(Limit.Requests) > TimeSpan.Zero ? Limit.Requests : Limit.WriteBytes;
            return DebtOf(rate) is { Ticks: > 0 } debt ? Reject(rate, debt) : null;
        }
    }

    /// <summary>Charges a renewal on a stream, and waits until the balance of exempt requests covers it.</summary>
    public Task PaceRenewalAsync(CancellationToken cancellation)
    {
        Charge(Limit.Requests, 1);
        return Volatile.Read(ref _exempt)?.TakeAsync(1, cancellation) ?? Task.CompletedTask;
    }

    public void Leave()
    {
        lock (_gate)
        {
            _open--;
        }
    }

    /// <summary>Admits a parsed transaction, whose request was admitted, and charges its operations.</summary>
    /// <param name="writeBytes">Its length if it writes and that is not charged yet; otherwise 0.</param>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitTransaction(int operations, long writeBytes, bool reads)
    {
        lock (_gate)
        {
            var rejection =
                (writeBytes > 0 ? Check(Limit.WriteBytes) : null) ?? (reads ? Check(Limit.ReadBytes) : null);
            if (rejection is null)
            {
                ChargeOperations(operations);
                Charge(Limit.WriteBytes, writeBytes);
            }

            return rejection;
        }
    }

    /// <summary>Charges the operations of a request. Its admission has paid for the first.</summary>
    public void ChargeOperations(int count) => Charge(Limit.Requests, count - 1);

    /// <summary>Charges requests or bytes, even if the balance becomes negative.</summary>
    public void Charge(Limit rate, long amount)
    {
        if (amount <= 0)
        {
            return;
        }

        lock (_gate)
        {
            _ = _balances[(int)rate]?.Charge(amount);
            _usage.Add(
                rate switch
                {
                    Limit.Requests => new(Requests: amount, WriteBytes: 0, ReadBytes: 0, Rejected: 0),
                    Limit.WriteBytes => new(Requests: 0, WriteBytes: amount, ReadBytes: 0, Rejected: 0),
                    _ => new(Requests: 0, WriteBytes: 0, ReadBytes: amount, Rejected: 0),
                }
            );
        }
    }

    /// <summary>How long the balance of a rate stays negative. Charging 0 only queries that.</summary>
    public TimeSpan DebtOf(Limit rate) => Volatile.Read(ref _balances[(int)rate])?.Charge(0) ?? TimeSpan.Zero;

    /// <summary>Whether the limits should be looked up again. It is true for one caller in each interval.</summary>
    public bool TryBeginRefresh()
    {
        var last = Volatile.Read(ref _refreshedAt);
        return time.GetElapsedTime(last) >= RefreshInterval
            && Interlocked.CompareExchange(ref _refreshedAt, time.GetTimestamp(), last) == last;
    }

    /// <summary>Sets the limits. A rate that changes starts with a full balance, so a raise helps at once.</summary>
    public void Apply(CallerLimits limits)
    {
        lock (_gate)
        {
            if (limits == _limits)
            {
                return;
            }

            for (var rate = Limit.Requests; rate < Limit.Open; rate++)
            {
                if (limits[rate] != _limits[rate])
                {
                    // A caller may save up one second's worth of each rate.
                    _balances[(int)rate] = limits[rate] is { } value ? TokenBucket.PerSecond(value, value, time) : null;
                }
            }

            if (limits[Limit.Requests] != _limits[Limit.Requests])
            {
                _exempt = limits[Limit.Requests] is { } requests ? CreateExemptBalance(requests) : null;
            }

            _limits = limits;
        }
    }

    /// <summary>The usage of the last minute, and what is open now.</summary>
    public (CallerUsage Usage, long Open) Report()
    {
        lock (_gate)
        {
            return (_usage.Sum(), _open);
        }
    }

    /// <summary>
    /// Marks the account as removed, if a new one would treat the caller in the same way: nothing is open, and all its
    /// balances are full.
    /// </summary>
    /// <param name="evenIfRecent">Whether its usage of the last minute may be lost.</param>
    public bool TryRemove(bool evenIfRecent)
    {
        lock (_gate)
        {
            _isRemoved |=
                _open == 0
                && _exempt?.IsFull != false
                && Array.TrueForAll(_balances, static balance => balance?.IsFull != false)
                && (evenIfRecent || _usage.Sum() == default);
            return _isRemoved;
        }
    }

    private TokenBucket CreateExemptBalance(long requests)
    {
        var rate = Math.Clamp(requests, MinExemptRate, int.MaxValue);
        return TokenBucket.PerSecond(rate, rate * ExemptBurstSeconds, time);
    }

    /// <summary>Checks an ordinary request against the open slots, and the rates that apply to its kind.</summary>
    private Problem? CheckOrdinary(RequestKind kind, long spareSlots)
    {
        if (_limits.Open is { } maxOpen && _open >= maxOpen + spareSlots)
        {
            return Reject(Limit.Open, TimeSpan.Zero);
        }

        return kind switch
        {
            RequestKind.Read => Check(Limit.Requests) ?? Check(Limit.ReadBytes),
            RequestKind.Write => Check(Limit.Requests) ?? Check(Limit.WriteBytes),
            _ => Check(Limit.Requests),
        };
    }

    /// <summary>
    /// Takes an exempt request from its own balance, or returns the rejection. Such requests may use twice the open
    /// slots, so that others can't crowd them out.
    /// </summary>
    private Problem? TryTakeExempt()
    {
        if (_limits.Open is { } maxOpen && _open >= 2 * maxOpen)
        {
            return Reject(Limit.Open, TimeSpan.Zero);
        }

        return _exempt is null || _exempt.TryTake(1) ? null : Reject(Limit.Requests, TimeSpan.Zero);
    }

    /// <summary>Rejects a request while the balance of a rate is used up.</summary>
    private Problem? Check(Limit rate) =>
        _balances[(int)rate] is { HasBalance: false } ? Reject(rate, DebtOf(rate)) : null;

    private Problem Reject(Limit limit, TimeSpan debt)
    {
        _usage.Add(new(Requests: 0, WriteBytes: 0, ReadBytes: 0, Rejected: 1));
        owner.CountRejection(limit);
        var word = CallerLimits.Names[(int)limit];
        var unit = limit == Limit.Open ? "at a time" : "a second";
        return new Problem(
            ProblemCode.RateLimited,
            $"'{name}' has reached its limit {word}={_limits[limit]} {unit} on this node; nothing was done"
        )
        {
            Retryable = true,
            Limit = word,
            RetryAfterSeconds = Math.Max(1, (long)Math.Ceiling(debt.TotalSeconds)),
        };
    }
}
