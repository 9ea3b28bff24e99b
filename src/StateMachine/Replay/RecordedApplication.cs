using System.Text;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine.Replay;

/// <summary>
/// Replays the transactions that a change log recorded, as when a backup is restored. No condition is evaluated again,
/// and the rows, their history, the change log and the state hash come out as in the original. For each transaction,
/// <c>HistoryReplay</c> calls <c>Begin</c>, one method for each change, and <c>Complete</c>. Not thread-safe.
/// </summary>
internal sealed class RecordedApplication(IRowChanges rows)
{
    // Builds the transaction's record for the change log, and the new state hash.
    private readonly ChangeList _changes = new();
    private RecordedTransaction _transaction;

    /// <summary>Begins a transaction.</summary>
    /// <exception cref="HistoryMismatchException">It is not the next one.</exception>
    public void Begin(in AppliedPosition before, in RecordedTransaction transaction)
    {
        if (transaction.Revision != before.Revision + 1)
        {
            throw new HistoryMismatchException(
                $"revision {transaction.Revision} does not follow revision {before.Revision}"
            );
        }

        if (transaction.Index < before.Index || transaction.Term < before.Term || transaction.Time < before.Time)
        {
            throw new HistoryMismatchException(
                $"revision {transaction.Revision} is out of order: it belongs to entry {transaction.Index}, term "
                    + $"{transaction.Term}, and revision {before.Revision} before it to entry {before.Index}, term "
                    + $"{before.Term}"
            );
        }

        _transaction = transaction;
        // "Last" means that no later transaction of the same batch needs to see these writes.
        rows.Begin(isLast: true);
        _changes.Begin(before.StateHash, transaction.Revision, transaction.Term, transaction.Index, transaction.Time);
    }

    /// <summary>Replays an insert or an update.</summary>
    /// <exception cref="HistoryMismatchException">
    /// An inserted row already exists, or an updated row does not.
    /// </exception>
    public void Write(
        ChangeOperation operation,
        in RowId row,
        in RecordedVersion version,
        ReadOnlySpan<byte> contentType,
        ReadOnlySpan<byte> value
    )
    {
        var found = Find(operation, row);
        var after = new RowMetadata(_transaction.Revision, version.Created, version.Version, version.Lease);
        // Each lease has a list of its rows. That list is not recorded, so it is derived from the row's leases before
        // and after the write. The lease 0 means none.
        var leasesAfter = LeasesOfLock(row, value);
        var leasesBefore = LeasesOfLock(row, found.Exists ? rows.FoundValue : default);

        // Renewals are not recorded, so the restore must withdraw the marks of the leases that it takes to be renewed.
        RowDeadlines.OnWrite(rows, row, found.Exists, value, _transaction.Revision, _transaction.Time);
        rows.Write(after, contentType, value);
        _changes.AddWrite(found, row.Table, row.Key, contentType, value, version.Lease);
        if (version.Lease > 0)
        {
            leasesAfter.Add(version.Lease);
        }

        if (found.Lease > 0)
        {
            leasesBefore.Add(found.Lease);
        }

        UpdateLeaseLists(row, leasesBefore, leasesAfter);
    }

    /// <summary>Replays a delete.</summary>
    /// <exception cref="HistoryMismatchException">The row does not exist.</exception>
    public void Remove(in RowId row, bool isExpiry)
    {
        var found = Find(ChangeOperation.Delete, row);
        var leasesBefore = LeasesOfLock(row, rows.FoundValue);
        RowDeadlines.OnWrite(rows, row, existed: true, value: [], _transaction.Revision, _transaction.Time);
        rows.Remove(_transaction.Revision);
        _changes.AddDelete(found, row.Table, row.Key, isExpiry);
        if (found.Lease > 0)
        {
            leasesBefore.Add(found.Lease);
        }

        UpdateLeaseLists(row, leasesBefore, after: []);
        if ("$leases"u8.SequenceEqual(row.Table))
        {
            LeaseCheckpoint.Forget(rows, row.Key);
        }
    }

    /// <summary>Replays the removal of a whole range of rows, which was recorded as a single change.</summary>
    public void Clear(byte[] table, KeyRange range, TableSize size)
    {
        var leased = rows.LeasedRows(table, range, size);
        foreach (var (lease, row) in leased)
        {
            rows.SetListed(lease, row, listed: false);
        }

        // Notes are not recorded, so any drop may have left leases over. The first leader finds out.
        if (leased.Count > 0 && range is { Start.IsEmpty: true, End.IsEmpty: true })
        {
            rows.LeftOverDrop = _transaction.Revision;
        }

        rows.RemoveAll(table, range, size, _transaction.Revision, staysListed: false);
        _changes.AddClear(table, range, size);
    }

    /// <summary>Ends the transaction.</summary>
    /// <returns>The position after it.</returns>
    public AppliedPosition Complete()
    {
        // Only a raise makes a revision without changes. One is the revision 1 that etcd's clients expect of a new cluster.
        if (_changes.IsEmpty)
        {
            _changes.MarkRaised();
        }

        var hash = _changes.Complete();
        rows.AppendToChangeLog(_transaction.Revision, _changes.Record);
        return new AppliedPosition(
            _transaction.Index,
            _transaction.Term,
            _transaction.Revision,
            hash,
            _transaction.Time
        );
    }

    // Finds the row, which must be absent for an insert and present otherwise. Its value is then rows.FoundValue.
    private RowMetadata Find(ChangeOperation operation, in RowId row)
    {
        var found = rows.Find(row.Table, row.Key);
        return found.Exists == (operation != ChangeOperation.Insert)
            ? found
            : throw new HistoryMismatchException(
                $"revision {_transaction.Revision} contains the operation '{operation.ToString().ToLowerInvariant()}' "
                    + $"on a row of table {Encoding.UTF8.GetString(row.Table)} that "
                    + $"{(found.Exists ? "already exists" : "does not exist")}"
            );
    }

    /// <summary>
    /// For a lock's row, the leases of its holder and its waiters, each of which lists the row; otherwise none.
    /// </summary>
    private static HashSet<long> LeasesOfLock(in RowId row, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty || Encoding.UTF8.GetString(row.Table) != SystemTables.Locks)
        {
            return [];
        }

        var lockRow = LockRow.Read(value);
        HashSet<long> leases = [.. lockRow.Waiters.Select(waiter => waiter.Lease)];
        if (lockRow.Holder is { } holder)
        {
            leases.Add(holder.Lease);
        }

        return leases;
    }

    private void UpdateLeaseLists(in RowId row, HashSet<long> before, HashSet<long> after)
    {
        foreach (var lease in before.Except(after))
        {
            rows.SetListed(lease, row, listed: false);
        }

        foreach (var lease in after.Except(before))
        {
            rows.SetListed(lease, row, listed: true);
        }
    }
}
