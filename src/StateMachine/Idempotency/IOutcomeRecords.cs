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
    /// <param name="info">Its time is not earlier than that of any other record.</param>
    void Store(in OutcomeRecordInfo info, byte[] record);

    void Forget(in OutcomeRecordInfo record);

    /// <summary>The first record in the order of eviction; null if there is none.</summary>
    OutcomeRecordInfo? Oldest();
}

/// <summary>Identifies a stored outcome record.</summary>
/// <param name="Time">When it was stored, in microseconds since 1970 (UTC).</param>
internal readonly record struct OutcomeRecordInfo(long Time, byte[] Key, int Length, byte Format, long Revision)
{
    public static OutcomeRecordInfo Of(byte[] key, ReadOnlySpan<byte> record) =>
        StoredOutcome.Read(record).InfoOf(key, record.Length);
}
