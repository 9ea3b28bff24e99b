namespace RaftCluster.StateMachine;

/// <summary>
/// The formats of log entries that a writer must know. A cluster's state version is the newest format that it may
/// write. A feature of a format above <see cref="Floor"/> gets a constant here, and names it when it is encoded.
/// </summary>
public static class EntryFormats
{
    /// <summary>
    /// The lowest state version at which a cluster takes writes, and with which a peer is admitted: the newest one of
    /// the previous release. So code may use every feature up to it without a check.
    /// </summary>
    public const byte Floor = 10;

    /// <summary>The transaction with which a restore or a recovery skips revisions.</summary>
    public const byte RevisionGaps = 11;

    /// <summary>The operators in, prefix and contains, in a condition or in a subscription's filter.</summary>
    public const byte ColumnOperators = 11;

    /// <summary>From this state version on, a quoted idempotency key's outcome is stored without the quotes.</summary>
    public const byte UnquotedKeys = 11;

    /// <summary>From this state version on, the change log tells an expiry from a delete.</summary>
    public const byte RecordedExpiries = 11;

    /// <summary>From this state version on, every leader saves the lease clock while there is any lease.</summary>
    public const byte ClockOfRenewedLeases = 11;
}
