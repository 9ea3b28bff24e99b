using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine.Leases;

/// <summary>
/// Creates and ends leases, for all operations that do so. A lease has a list of the rows that are deleted when it
/// ends. An implicit lease is one that a put with a TTL has created for its row.
/// </summary>
internal static class LeaseRules
{
    // The distance between probed lease ids. It is odd, so that repeated addition reaches every number.
    private const long Step = 0x1E37_79B9_7F4A_7C15;

    /// <summary>Creates a lease with a generated id.</summary>
    /// <returns>Its id.</returns>
    public static long Create(ITransactionRows rows, long ttlMs, string? owner, bool isImplicit = false)
    {
        var id = FindUnusedId(rows);
        Create(rows, id, new LeaseRecord(ttlMs, isImplicit, rows.Time, owner));
        return id;
    }

    /// <summary>
    /// Finds an unused lease id. It starts at the transaction's new id, which derives from its revision, and probes in
    /// a fixed order if a client has already chosen that one. It skips 0, which means no lease.
    /// </summary>
    public static long FindUnusedId(ITransactionRows rows)
    {
        var id = rows.NewId;
        while (id == 0 || rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is not null)
        {
            id = unchecked(id + Step) & long.MaxValue;
        }

        return id;
    }

    /// <summary>Stores a new lease.</summary>
    public static void Create(ITransactionRows rows, long id, LeaseRecord lease) =>
        rows.Put(SystemTables.Leases, LeaseRecord.KeyOf(id), SystemTables.ContentType, lease.ToJson());

    /// <summary>
    /// Ends leases and deletes their rows. Locks pass to their next waiters only afterwards, so that none goes to a
    /// lease that also ends here.
    /// </summary>
    /// <returns>
    /// How many leases were ended, and how many rows were deleted. Unknown and repeated ids are skipped.
    /// </returns>
    public static (long Leases, long Rows) End(ITransactionRows rows, ReadOnlySpan<long> ids)
    {
        var ended = new HashSet<long>();
        var locks = new List<byte[]>();
        var seenLocks = new HashSet<ReadOnlyMemory<byte>>(KeysByBytes.Instance);
        var deletedRows = 0L;
        foreach (var id in ids)
        {
            if (rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is null || !ended.Add(id))
            {
                continue;
            }

            deletedRows += RemoveRows(rows, id, locks, seenLocks);
            rows.OnLeaseEmptied(id);

            // This does nothing for an implicit lease, which was already deleted with its last row.
            rows.Delete(SystemTables.Leases, LeaseRecord.KeyOf(id));
        }

        // Update each lock once, in the order found, because the state hash depends on the order.
        foreach (var name in locks)
        {
            LockRules.RemoveEndedLeases(rows, name, ended);
        }

        return (ended.Count, deletedRows);
    }

    /// <summary>
    /// Deletes the rows of a lease, and returns how many. A lock's row is listed with the leases of its holder and of
    /// all its waiters, so it is only detached from this lease. The lock is added to <paramref name="locks"/>, unless
    /// <paramref name="seenLocks"/> shows that it is there already.
    /// </summary>
    private static long RemoveRows(
        ITransactionRows rows,
        long lease,
        List<byte[]> locks,
        HashSet<ReadOnlyMemory<byte>> seenLocks
    )
    {
        var deletedRows = 0L;
        foreach (var (table, key) in rows.RowsOfLease(lease))
        {
            if (table == SystemTables.Locks)
            {
                var name = key.ToArray();
                if (seenLocks.Add(name))
                {
                    locks.Add(name);
                }

                rows.Detach(lease, table, key.Span);
            }
            else if (rows.Delete(table, key.Span))
            {
                deletedRows++;
            }
        }

        return deletedRows;
    }
}
