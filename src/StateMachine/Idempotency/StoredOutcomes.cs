using System.Text;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// Stores the outcomes of requests under their idempotency keys, so that a retry gets the first outcome. Each entry
/// that stores an outcome also evicts a few of the oldest, if they exceed the limits on age (by the log's time), number
/// or total size. Not thread-safe.
/// </summary>
internal sealed class StoredOutcomes(IOutcomeRecords records)
{
    /// <summary>The limit on the total size, whatever the options say, because responses can be long.</summary>
    public const long MaximumBytes = 256 << 20;

    /// <summary>
    /// An entry evicts at most this many outcomes, plus <see cref="EvictionsPerOutcome"/> for each that it stores.
    /// </summary>
    public const int BaseEvictions = 16;

    /// <inheritdoc cref="BaseEvictions"/>
    public const int EvictionsPerOutcome = 2;

    // The options of the last outcome that the current entry has stored (null for none), and how many it has stored.
    private IdempotencyOptions? _lastOptions;
    private int _storedInEntry;

    // The last key that was looked up and not found. Storing its outcome needs no second lookup.
    private (string? Name, byte[] Key) _lastMiss = (null, []);

    public void Begin()
    {
        _lastOptions = null;
        _storedInEntry = 0;
        _lastMiss = (null, []);
    }

    /// <summary>Returns the stored outcome of a request; null if there is none or it has expired.</summary>
    /// <param name="now">The entry's time, in microseconds since 1970 (UTC).</param>
    public StoredOutcome? Find(IdempotencyOptions options, long now) =>
        Read(options) is { } stored && !IsExpired(stored.Time, options, now) ? stored : null;

    /// <summary>Whether <see cref="Find"/> may ignore an outcome from that time or later, as expired.</summary>
    public bool MayHaveExpired(long since, IdempotencyOptions options, long now) =>
        IsExpired(since, options, now) && records.Oldest() is { } oldest && IsExpired(oldest.Time, options, now);

    /// <summary>Stores an outcome, replacing any other under its key.</summary>
    public void Store(IdempotencyOptions options, long now, Outcome outcome, byte format)
    {
        // If Find has just missed this key, its bytes are known, and there is no expired record to remove.
        var key = _lastMiss.Key;
        var wasJustMissed = ReferenceEquals(_lastMiss.Name, options.Key);
        if (!wasJustMissed)
        {
            key = Encoding.UTF8.GetBytes(options.Key);
            Forget(key);
        }

        _lastMiss = (null, []);

        var stored = new StoredOutcome(now, options.RequestHash, outcome, format);
        var record = stored.ToRecord();
        records.Store(stored.InfoOf(key, record.Length), record);
        _lastOptions = options;
        _storedInEntry++;
    }

    /// <summary>Applies <see cref="SiteAttempt.MarkerDelta"/>, and removes a marker that has no attempt left.</summary>
    /// <param name="marker">Its version is the count.</param>
    public void Count(IdempotencyOptions options, long now, Outcome.Written marker)
    {
        var attempts = marker.Version + options.Attempt.MarkerDelta;
        if (attempts > 0)
        {
            Store(options, now, marker with { Version = attempts }, StoredOutcome.UnsharedFormat);
        }
        else
        {
            Forget(Encoding.UTF8.GetBytes(options.Key));
        }
    }

    /// <summary>
    /// Ends an entry. Evicts, oldest first, the outcomes that exceed the limits of the last request stored.
    /// </summary>
    /// <returns>The time of the newest one that it has evicted; 0 for none.</returns>
    public long Complete(long now)
    {
        if (_lastOptions is not { } options)
        {
            return 0;
        }

        var evicted = 0L;
        var evictionsLeft = BaseEvictions + (EvictionsPerOutcome * _storedInEntry);
        while (evictionsLeft > 0 && records.Oldest() is { } oldest && MustEvict(oldest, options, now))
        {
            records.Forget(oldest);
            evicted = oldest.Time;
            evictionsLeft--;
        }

        return evicted;
    }

    private void Forget(byte[] key)
    {
        if (records.Find(key) is { } record)
        {
            records.Forget(OutcomeRecordInfo.Of(key, record));
        }
    }

    private bool MustEvict(in OutcomeRecordInfo oldest, IdempotencyOptions options, long now) =>
        records.Count > options.KeepAtMost || records.Bytes > MaximumBytes || IsExpired(oldest.Time, options, now);

    // The times are in microseconds, and the limit in milliseconds. Divide the age, because multiplying the limit could
    // overflow.
#if CHAOS
    private static bool IsExpired(long since, IdempotencyOptions options, long now) =>
        (now - since) / 1000 > (Mutant.Is(Mutant.ForgetKeys) ? 2_000 : options.KeepForMs);
#else
    private static bool IsExpired(long since, IdempotencyOptions options, long now) =>
        (now - since) / 1000 > options.KeepForMs;
#endif

    private StoredOutcome? Read(IdempotencyOptions options)
    {
        var key = Encoding.UTF8.GetBytes(options.Key);
        var record = records.Find(key);
        _lastMiss = record is null ? (options.Key, key) : (null, []);
        return record is null ? null : StoredOutcome.Read(record);
    }
}
