using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>Looks up stored outcomes in a read view, without proposing an entry.</summary>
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

    /// <summary>Whether proposing the request would replay a <see cref="Receipt"/>.</summary>
    public static bool HasReceipt(
        this IRowReader rows,
        IdempotencyOptions options,
        FailoverWindow failovers,
        int stateVersion
    ) =>
        failovers.MayCover(options.Attempt, stateVersion)
        && Receipt.Find(options, failovers, key => Find(rows, key)) is not null;

    /// <summary>The outcome that applying a <see cref="KeyProbe"/> would have; null if the key is new.</summary>
    public static Outcome? FindReplay(this IRowReader rows, IdempotencyOptions options, int stateVersion)
    {
        var stored = Find(rows, options);
        var first = stored?.RequestHash == options.RequestHash ? stored.Outcome : null;
        var failovers = FailoverWindow.Read(rows);
        if ((first is null || !stored!.IsShared) && failovers.MayCover(options.Attempt, stateVersion))
        {
            first = Receipt.Find(options, failovers, key => Find(rows, key)) ?? first;
        }

        return first is not null ? new Outcome.Replayed(rows.Position.Revision, first)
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
