using System.Text;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

/// <summary>
/// Tells which leases a log entry may create or end, without applying it. It may name too many, but never too few.
/// </summary>
public sealed class LeaseEffects
{
    private readonly HashSet<long> _ended = [];

    // The locks that an owner releases or stops waiting for. A null owner stands for any.
    private readonly HashSet<(string Name, string? Owner)> _locks = [];

    // The rows that may leave their leases.
    private readonly List<TouchedKeys> _written = [];
    private readonly List<LeaseClock> _clocks = [];
    private bool _mayGrant;
    private bool _mayWriteAnyRow;

    /// <param name="entry">The entry; empty for one that only Raft itself uses.</param>
    public LeaseEffects(ReadOnlyMemory<byte> entry)
    {
        if (entry.IsEmpty)
        {
            return;
        }

        var reader = EntryReader.InPlace(entry);
        while (reader.Next(out var transaction))
        {
            if (Notes.ClockOf(transaction.Transaction) is { } clock)
            {
                _clocks.Add(clock);
                continue;
            }

            var operations = Growth.OperationsOf(transaction);
            if (transaction.Clearing is { } clearing)
            {
                _written.Add(TouchedKeys.Rows(clearing.Table, clearing.Range, writes: true));
                operations = operations.Concat(Growth.Flatten(clearing.First.Else));
            }

            foreach (var operation in operations)
            {
                Add(operation);
            }
        }
    }

    /// <summary>The clocks of the entry's lease checkpoints.</summary>
    public IReadOnlyList<LeaseClock> Clocks => _clocks;

    /// <summary>Whether the entry may change who may renew a lease, or at which site.</summary>
    public bool MayChangeAccess =>
        _mayWriteAnyRow
        || _written.Exists(static keys =>
            keys.Table
                is SystemTables.Tokens
                    or SystemTables.Roles
                    or SystemTables.Issuers
                    or SystemTables.Tables
                    or SystemTables.Sites
        );

    /// <summary>Whether the entry may create or end a lease, given that no entry since these rows has.</summary>
    public bool MayAffect(IRowReader rows, long id)
    {
        if (rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), rows.Position.Revision) is not { } lease)
        {
            return _mayGrant;
        }

        if (_ended.Contains(id) || _locks.Any(left => IsLeaseOf(rows, left.Name, left.Owner, id)))
        {
            return true;
        }

        // An implicit lease ends with its last row, so it survives if its first row does.
        return LeaseRecord.Read(lease.Value.Span) is { Implicit: true } or { SharedId: not 0 }
            && (_mayWriteAnyRow || rows.RowsOfLease(id).Take(1).All(IsWritten));
    }

    private static bool IsLeaseOf(IRowReader rows, string name, string? owner, long id)
    {
        var stored = rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(name), rows.Position.Revision);
        var row = stored is null ? LockRow.Free : LockRow.Read(stored.Value.Span);
        var user =
            row.Holder?.Lease == id
                ? row.Holder.Owner
                : row.Waiters.FirstOrDefault(waiter => waiter.Lease == id)?.Owner;
        return user is not null && (owner is null || owner == user);
    }

    private bool IsWritten(RowName row) =>
        _written.Exists(keys =>
            keys.Table == row.Table
            && (
                keys.End is { } end
                    ? new KeyRange(keys.Start, end).Contains(row.Key.Span)
                    : keys.Start.Span.SequenceEqual(row.Key.Span)
            )
        );

    private void Add(Operation operation)
    {
        switch (operation)
        {
            case Operation.EndLeases end:
                _ended.UnionWith(end.Ids);
                break;
            case Operation.TrimLease trim:
                _ended.Add(trim.Lease);
                break;
            case Operation.ReleaseLock release:
                _locks.Add((release.Name, release.Force ? null : release.Owner));
                break;
            case Operation.LeaveQueue leave:
                _locks.Add((leave.Name, leave.Owner));
                break;
            case Operation.MergeChanges:
                _mayGrant = _mayWriteAnyRow = true;
                break;
            default:
                _written.AddRange(operation.Touches().Where(static keys => keys.Writes));
                _mayGrant |= operation.Grows && operation is not (Operation.Put { Lease.TtlMs: 0 } or Operation.Patch);
                break;
        }
    }
}
