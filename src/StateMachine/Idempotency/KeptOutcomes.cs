using System.Text;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// Stores the outcomes of requests under their idempotency keys, so that a retry gets the first outcome. Each entry
/// that stores an outcome also evicts a few of the oldest, if they exceed the limits on age (by the log's time), number
/// or total size. Not thread-safe.
/// </summary>
internal sealed class KeptOutcomes(IKeptRecords records)
{
    /// <summary>The limit on the total size, whatever the options say, because responses can be long.</summary>
    public const long MaximumBytes = 256 << 20;

    /// <summary>
    /// An entry evicts at most this many outcomes, plus <see cref="ForgottenForEach"/> for each that it stores.
    /// </summary>
    public const int ForgottenAnyway = 16;

    /// <inheritdoc cref="ForgottenAnyway"/>
    public const int ForgottenForEach = 2;

    private IdempotencyOptions? _last;
    private int _kept;

    // The last key that was looked up and not found. Storing its outcome needs no second lookup.
    private (string? Name, byte[] Key) _missing = (null, []);

    /// <summary>Begins an entry.</summary>
    public void Begin()
    {
        _last = null;
        _kept = 0;
        _missing = (null, []);
    }

    /// <summary>Returns the stored outcome of a request; null if there is none or it has expired.</summary>
    /// <param name="terms">The request's key and the retention time.</param>
    /// <param name="now">The entry's time, in microseconds since 1970 (UTC).</param>
    public KeptOutcome? Find(IdempotencyOptions terms, long now) =>
        Read(terms) is { } kept && !IsOver(kept.Time, terms, now) ? kept : null;

    /// <summary>
    /// Stores the outcome of a request that <see cref="Find"/> did not find, replacing an expired one.
    /// </summary>
    public void Keep(IdempotencyOptions terms, long now, Outcome outcome)
    {
        var key = _missing.Key;
        if (!ReferenceEquals(_missing.Name, terms.Key))
        {
            key = Encoding.UTF8.GetBytes(terms.Key);
            if (records.Find(key) is { } over)
            {
                records.Forget(new KeptRecord(KeptOutcome.Read(over).Time, key, over.Length));
            }
        }

        _missing = (null, []);

        records.Keep(key, now, new KeptOutcome(now, terms.RequestHash, outcome).ToRecord());
        _last = terms;
        _kept++;
    }

    /// <summary>
    /// Ends an entry. Evicts, oldest first, the outcomes that exceed the limits of the last request stored.
    /// </summary>
    public void Complete(long now)
    {
        if (_last is not { } terms)
        {
            return;
        }

        for (var left = ForgottenAnyway + (ForgottenForEach * _kept); left > 0 && records.Oldest() is { } oldest; left--)
        {
            if (records.Count <= terms.KeepAtMost && records.Bytes <= MaximumBytes && !IsOver(oldest.Time, terms, now))
            {
                return;
            }

            records.Forget(oldest);
        }
    }

    // Divide the age instead of multiplying the limit, which could overflow in microseconds.
#if CHAOS
    private static bool IsOver(long since, IdempotencyOptions terms, long now) =>
        (now - since) / 1000 > (Mutant.Is(Mutant.ForgetKeys) ? 2_000 : terms.KeepForMs);
#else
    private static bool IsOver(long since, IdempotencyOptions terms, long now) =>
        (now - since) / 1000 > terms.KeepForMs;
#endif

    private KeptOutcome? Read(IdempotencyOptions terms)
    {
        var key = Encoding.UTF8.GetBytes(terms.Key);
        var record = records.Find(key);
        _missing = record is null ? (terms.Key, key) : (null, []);
        return record is null ? null : KeptOutcome.Read(record);
    }
}
