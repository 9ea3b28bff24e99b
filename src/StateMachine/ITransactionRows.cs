namespace RaftCluster.StateMachine;

/// <summary>
/// The rows as a running transaction sees them: the stored rows plus its own changes. The changes are stored only if
/// the whole transaction succeeds, with one new version for each row.
/// </summary>
internal interface ITransactionRows
{
    /// <summary>The revision that this transaction gets if it changes something.</summary>
    long Revision { get; }

    /// <summary>
    /// The number of a fence or a lease that this transaction creates. It is the revision plus an offset, which keeps
    /// the numbers rising after a restore or a recovery, when revisions are used again.
    /// </summary>
    long NewId { get; }

    /// <summary>The index of the log entry.</summary>
    long Index { get; }

    long Term { get; }

    /// <summary>The entry's time, in microseconds since 1970 (UTC).</summary>
    long Time { get; }

    /// <summary>Reads a row; null when there is none.</summary>
    Row? Find(string table, ReadOnlySpan<byte> key);

    /// <summary>Reads all rows of a range into a list, in key order. Meant for short ranges.</summary>
    IReadOnlyList<Row> Range(string table, KeyRange range);

    /// <summary>Writes a row.</summary>
    /// <param name="contentType">The value's media type; null for none.</param>
    /// <param name="value">The value, which the caller must not modify afterwards.</param>
    /// <param name="lease">The lease it is on, which exists; 0 for none.</param>
    /// <returns>The row's version.</returns>
    long Put(string table, ReadOnlySpan<byte> key, string? contentType, ReadOnlyMemory<byte> value, long lease = 0);

    /// <summary>Removes a row.</summary>
    /// <returns>False when there was none.</returns>
    bool Delete(string table, ReadOnlySpan<byte> key);

    /// <summary>
    /// Lists a row with an additional lease, so that <see cref="RowsOfLease"/> finds it. A lock's row is listed with
    /// the leases of its holder and of each waiter. The caller must detach the row before removing it.
    /// </summary>
    void Attach(long lease, string table, ReadOnlySpan<byte> key);

    /// <summary>Undoes <see cref="Attach"/>; nothing happens to a row that is not listed.</summary>
    void Detach(long lease, string table, ReadOnlySpan<byte> key);

    /// <summary>
    /// The rows on a lease or listed with it, in the order of their tables' names' length, names and keys. The caller
    /// may remove them while it iterates.
    /// </summary>
    /// <remarks>The rows are prefetched while they are enumerated, for a caller that looks up each.</remarks>
    IEnumerable<RowName> RowsOfLease(long lease);

    /// <summary>Reports that all rows of a lease were deleted, because it ends.</summary>
    void OnLeaseEmptied(long lease);

    /// <summary>
    /// Fails the transaction at the current operation. That operation's result and all of the transaction's changes are
    /// discarded.
    /// </summary>
    /// <param name="detail">What exactly, for people.</param>
    void Fail(FailureKind kind, string detail);
}

public readonly record struct RowName(string Table, ReadOnlyMemory<byte> Key);
