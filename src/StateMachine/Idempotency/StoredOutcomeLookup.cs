using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// Finds out in a read view, without proposing an entry, whether a request with an idempotency key was applied before.
/// </summary>
/// <remarks>
/// This cluster keeps the outcome of each such request under its key. If the request has written rows that other sites
/// share, the outcome is <i>shared</i>: those sites get it as a <see cref="Receipt"/>. So an attempt that reaches
/// another site is recognized there too.
/// </remarks>
public static class StoredOutcomeLookup
{
    /// <summary>
    /// Returns the outcome stored under an idempotency key, and the hash of its request; null if there is none or it
    /// has expired.
    /// </summary>
    public static (Hash128 RequestHash, Outcome Outcome)? FindStoredOutcome(
        this IRowReader rows,
        IdempotencyOptions options
    ) => Find(rows, options) is { } stored ? (stored.RequestHash, stored.Outcome) : null;

    /// <summary>The outcome of the <see cref="Receipt"/> that the request would replay; null for none.</summary>
    public static Outcome? FindReceipt(this IRowReader rows, IdempotencyOptions options, FailoverWindow failovers) =>
        failovers.MayCover(options.Attempt) ? Receipt.Find(options, failovers, key => Find(rows, key)) : null;

    /// <summary>
    /// The outcome that applying a <see cref="KeyProbe"/> would have: the replay of an earlier attempt, or a rejection
    /// if another request has used the key. Null if the key is new.
    /// </summary>
    public static Outcome? FindReplay(this IRowReader rows, IdempotencyOptions options)
    {
        var stored = Find(rows, options);
        var localAttempt = stored?.RequestHash == options.RequestHash ? stored : null;
        var original = localAttempt?.Outcome;

        // A local attempt that has written shared rows is final. Any other may have changed nothing, and been followed
        // by one that another site has applied. So that site's receipt comes first.
        if (localAttempt is not { IsShared: true })
        {
            original = rows.FindReceipt(options, FailoverWindow.Read(rows)) ?? original;
        }

        return original is not null ? new Outcome.Replayed(rows.Position.Revision, original)
            : stored is not null ? new Outcome.KeyReused(rows.Position.Revision)
            : null;
    }

    private static StoredOutcome? Find(IRowReader rows, IdempotencyOptions options)
    {
        if (rows.FindOutcomeRecord(options.Key) is not { } record)
        {
            return null;
        }

        var stored = StoredOutcome.Read(record);
        var ageMs = (rows.Position.Time - stored.Time) / 1000;
        return ageMs <= options.KeepForMs ? stored : null;
    }
}
