namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// Stores the outcomes of writes by their idempotency keys, so that a retry gets the same outcome instead of being
/// applied again. It includes those of the entry that is being applied. Not thread-safe.
/// </summary>
internal interface IOutcomeRecords
{
    long Count { get; }

    long Bytes { get; }

    /// <summary>The record under a key; null when there is none.</summary>
    byte[]? Find(byte[] key);

    /// <summary>Stores a record under an unused key.</summary>
    /// <param name="time">The time in microseconds since 1970 (UTC); not earlier than that of any other record.</param>
    void Store(byte[] key, long time, byte[] record);

    void Forget(in OutcomeRecordInfo record);

    /// <summary>The oldest record, with ties broken by the lowest key; null if there is none.</summary>
    OutcomeRecordInfo? Oldest();
}

/// <summary>Identifies a stored outcome record.</summary>
/// <param name="Time">When it was stored, in microseconds since 1970 (UTC).</param>
internal readonly record struct OutcomeRecordInfo(long Time, byte[] Key, int Length);
