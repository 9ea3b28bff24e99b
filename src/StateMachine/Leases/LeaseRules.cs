using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine.Leases;

/// <summary>How leases begin and end, for all operations that make or end one.</summary>
internal static class LeaseRules
{
    // Odd, so that adding it again and again comes to every number.
    private const long Step = 0x1E37_79B9_7F4A_7C15;

    /// <summary>Makes a lease whose id nobody chose.</summary>
    /// <returns>Its id.</returns>
    public static long Make(ITransactionRows rows, long ttlMs, string? owner, bool isImplicit = false)
    {
        var id = FreeId(rows);
        Make(rows, id, new LeaseRecord(ttlMs, isImplicit, rows.Time, owner));
        return id;
    }

    /// <summary>The transaction's new id, or the first number behind it in a fixed order that no client has chosen for a lease.</summary>
    public static long FreeId(ITransactionRows rows)
    {
        var id = rows.NewId;
        while (id == 0 || rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is not null)
        {
            id = unchecked(id + Step) & long.MaxValue;
        }

        return id;
    }

    /// <summary>Stores a new lease.</summary>
    public static void Make(ITransactionRows rows, long id, LeaseRecord lease) =>
        rows.Put(SystemTables.Leases, LeaseRecord.KeyOf(id), SystemTables.ContentType, lease.ToJson());

    /// <summary>Ends leases. A lock passes on only when all of them are gone: never to one that ends here too.</summary>
    public static (long Leases, long Rows) End(ITransactionRows rows, ReadOnlySpan<long> ids)
    {
        var ended = new HashSet<long>();
        var locks = new List<byte[]>();
        var found = new HashSet<ReadOnlyMemory<byte>>(KeysByBytes.Instance);
        var gone = 0L;
        foreach (var id in ids)
        {
            if (rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is null || !ended.Add(id))
            {
                continue;
            }

            foreach (var (table, key) in rows.RowsOfLease(id))
            {
                if (table == SystemTables.Locks)
                {
                    var name = key.ToArray();
                    if (found.Add(name))
                    {
                        locks.Add(name);
                    }

                    rows.Detach(id, table, key.Span);
                }
                else if (rows.Delete(table, key.Span))
                {
                    gone++;
                }
            }

            // An implicit one went with its last row.
            rows.Delete(SystemTables.Leases, LeaseRecord.KeyOf(id));
        }

        // Once for each lock, however many wait for it, and in the order in which they were found: the state hash has it.
        foreach (var name in locks)
        {
            LockRules.LoseLeases(rows, name, ended);
        }

        return (ended.Count, gone);
    }
}
