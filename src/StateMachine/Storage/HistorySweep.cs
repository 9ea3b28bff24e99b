using System.Buffers.Binary;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Deletes the history that no revision from the floor (the oldest readable one) on needs. For each change below the
/// floor, that is the version it superseded, a delete's tombstone, and the change itself. The change log lists these,
/// so the cost depends only on what is deleted. It runs concurrently with everything else, and older views are not
/// affected.
/// </summary>
/// <remarks>
/// A change at the floor stays, with the version it superseded, because the feed shows the previous value. A crash only
/// leaves more to sweep, because a change is deleted after, or together with, the versions that it names.
/// <para>
/// An old version is in one of two RocksDB column families. <c>History</c> has it under its row and its own revision,
/// and <c>Former</c> under the revision that replaced it. A cleared range is one whose rows were all deleted by a
/// single change. They move to the history later, in small steps.
/// </para>
/// </remarks>
internal sealed class HistorySweep(Database database)
{
    /// <summary>The batch size. A write of this size delays entries by a few milliseconds at most.</summary>
    private const int MaxInBatch = 512;
    private const int MaxBytesInBatch = 1 << 20;

    private byte[] _rowKey = new byte[RowKey.UsualLength];
    private byte[] _historyKey = new byte[HistoryKey.UsualLength];
    private byte[] _formerKey = [];

    // All changes before this revision have been deleted.
    private long _nextRevision;

    public Database Database => database;

    /// <summary>Deletes some of the history below the floor.</summary>
    /// <param name="floor">The oldest revision that can still be read.</param>
    /// <param name="cleared">
    /// The cleared ranges, whose rows must move into the history before they can be swept.
    /// </param>
    /// <param name="max">
    /// The approximate maximum number of versions and changes. A revision is always processed completely.
    /// </param>
    /// <returns>How many were removed; less than <paramref name="max"/> when there is no more.</returns>
    public long Run(long floor, ClearedRanges cleared, long max, CancellationToken stop)
    {
        var removed = 0L;
        Span<byte> from = stackalloc byte[8];
        Span<byte> to = stackalloc byte[8];
        BinaryPrimitives.WriteInt64BigEndian(from, _nextRevision);
        BinaryPrimitives.WriteInt64BigEndian(to, Math.Max(_nextRevision, floor));
        using var batch = new WriteBatch();
        // The change log's keys are revisions. Snapshot 0 reads the newest state.
        using var cursor = new Cursor(database, Family.Changes, snapshot: 0, from, to);
        for (
            var isValid = cursor.First();
            isValid && removed < max && !stop.IsCancellationRequested;
            isValid = cursor.Next()
        )
        {
            var revision = BinaryPrimitives.ReadInt64BigEndian(cursor.Key);
            // This revision's cleared rows have not moved to the history yet. Return the maximum, so that the caller
            // tries again.
            if (cleared.Contains(revision))
            {
                Write(batch, stop);
                return max;
            }

            removed += RemoveVersions(batch, revision, cursor.Value, withTombstones: true, stop);
            database.Delete(batch, Family.Changes, cursor.Key);
            _nextRevision = revision + 1;
            removed++;
            WriteIfFull(batch, stop);
        }

        Write(batch, stop);
        return removed;
    }

    /// <summary>
    /// Deletes the versions that the change at the floor superseded, which only the feed shows, as previous values. On
    /// a low disk these may be most of what can be reclaimed: the rows that a delete has just removed.
    /// </summary>
    /// <param name="floor">The oldest revision that can still be read; everything below is swept.</param>
    public void RunAtFloor(long floor, CancellationToken stop)
    {
        Span<byte> from = stackalloc byte[8];
        Span<byte> to = stackalloc byte[8];
        BinaryPrimitives.WriteInt64BigEndian(from, floor);
        BinaryPrimitives.WriteInt64BigEndian(to, floor + 1);
        using var batch = new WriteBatch();
        using var cursor = new Cursor(database, Family.Changes, snapshot: 0, from, to);
        if (cursor.First() && !stop.IsCancellationRequested)
        {
            // The tombstones stay: they belong to the floor, which can still be read.
            RemoveVersions(batch, floor, cursor.Value, withTombstones: false, stop);
            Write(batch, stop);
        }
    }

    /// <summary>
    /// Deletes the versions that one revision superseded, as its record in the change log lists them, and returns how
    /// many.
    /// </summary>
    private long RemoveVersions(
        WriteBatch batch,
        long revision,
        ReadOnlySpan<byte> record,
        bool withTombstones,
        CancellationToken stop
    )
    {
        var removed = 0L;
        var changes = new ChangeReader(record);
        while (changes.Next())
        {
            if (changes.Kind == ChangeOperation.Clear)
            {
                removed += RemoveRange(batch, revision, changes, withTombstones, stop);
            }
            else
            {
                removed += RemoveRow(batch, revision, changes, withTombstones);
                WriteIfFull(batch, stop);
            }
        }

        return removed;
    }

    /// <summary>Deletes the version that a change of one row superseded, and the tombstone of a delete.</summary>
    private long RemoveRow(WriteBatch batch, long revision, in ChangeReader change, bool withTombstones)
    {
        var removed = 0L;
        var length = RowKey.Write(ref _rowKey, change.Table, change.Key);
        var rowKey = _rowKey.AsSpan(0, length);
        // The group is the key prefix that all versions of the row share in the History family.
        var groupLength = HistoryKey.WriteGroup(ref _historyKey, rowKey);
        var isDelete = change.Kind == ChangeOperation.Delete;

        // Previous is the revision of the superseded version; 0 if this change created the row.
        if (change.Previous > 0)
        {
            // An updated version may be in the Former family. A deleted one is always in the History family.
            var wasInFormer = !isDelete && TryRemoveFormer(batch, revision, rowKey);
            if (!wasInFormer)
            {
                RemoveFromHistory(batch, groupLength, change.Previous);
            }

            removed++;
        }

        if (withTombstones && isDelete)
        {
            RemoveFromHistory(batch, groupLength, revision);
            removed++;
        }

        return removed;
    }

    /// <summary>
    /// Deletes the tombstones that a cleared range left in the history, and the last version of each of its rows.
    /// </summary>
    private long RemoveRange(
        WriteBatch batch,
        long revision,
        in ChangeReader range,
        bool withTombstones,
        CancellationToken stop
    )
    {
        var removed = 0L;
        var (from, to) = RowKey.Range(range.Table, new KeyRange(range.Key.ToArray(), range.End.ToArray()));
        (from, to) = HistoryKey.Bounds(from, to);
        using var rows = new ClearedVersions(new Cursor(database, Family.History, snapshot: 0, from, to), revision);
        while (rows.Next())
        {
            if (withTombstones)
            {
                database.Delete(batch, Family.History, rows.KeyOf(revision));
                removed++;
            }

            // Previous is 0 if the last version is gone already.
            if (rows.Previous > 0)
            {
                database.Delete(batch, Family.History, rows.KeyOf(rows.Previous));
                removed++;
            }

            WriteIfFull(batch, stop);
        }

        return removed;
    }

    /// <summary>
    /// Deletes the version that a revision replaced from the Former family; false if it is not there. An older store
    /// does not use that family.
    /// </summary>
    private bool TryRemoveFormer(WriteBatch batch, long revision, ReadOnlySpan<byte> rowKey)
    {
        var key = FormerVersions.KeyOf(ref _formerKey, revision, rowKey);
        using var former = database.UsesFormer ? database.Get(Family.Former, key) : default;
        if (former.Found)
        {
            database.Delete(batch, Family.Former, key);
        }

        return former.Found;
    }

    /// <summary>Deletes one version of the row whose group is at the start of <see cref="_historyKey"/>.</summary>
    private void RemoveFromHistory(WriteBatch batch, int groupLength, long revision) =>
        database.Delete(
            batch,
            Family.History,
            _historyKey.AsSpan(0, HistoryKey.WriteRevision(_historyKey, groupLength, revision))
        );

    private void WriteIfFull(WriteBatch batch, CancellationToken stop)
    {
        if (batch.Count >= MaxInBatch || batch.Bytes.Length >= MaxBytesInBatch)
        {
            Write(batch, stop);
        }
    }

    private void Write(WriteBatch batch, CancellationToken stop)
    {
        if (batch.Count > 0)
        {
            database.Write(batch);
            database.Debt.PauseIfHigh(batch.Bytes.Length, stop);
            batch.Clear();
        }
    }
}
