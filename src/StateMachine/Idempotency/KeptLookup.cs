namespace RaftCluster.StateMachine.Idempotency;

/// <summary>Looks up stored outcomes in a read view, without proposing an entry.</summary>
public static class KeptLookup
{
    /// <summary>
    /// Returns the outcome stored under an idempotency key, and the hash of its request; null if there is none or it
    /// has expired.
    /// </summary>
    /// <param name="rows">A read view.</param>
    /// <param name="terms">The key and the retention time.</param>
    public static (Hash128 RequestHash, Outcome Outcome)? FindKept(this IRowReader rows, IdempotencyOptions terms) =>
        rows.KeptUnder(terms.Key) is { } record
        && KeptOutcome.Read(record) is var kept
        && (rows.Position.Time - kept.Time) / 1000 <= terms.KeepForMs
            ? (kept.RequestHash, kept.Outcome)
            : null;
}
