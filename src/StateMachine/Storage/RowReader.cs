using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads rows, history and metadata from one <see cref="ReadView"/>. It owns one reference to the view, which
/// <see cref="Dispose"/> releases.
/// </summary>
internal sealed partial class RowReader(ReadView view) : IRowReader
{
    private List<IDisposable>? _walks;
    private HistoryLookup? _history;
    private bool _disposed;

    public AppliedPosition Position => view.Position;

    public long OldestRevision => view.Floor;

    public long PassedTombstones => WalkedKeys.Tombstones;

    public Row? Get(string table, ReadOnlySpan<byte> key, long revision)
    {
        Check(revision);
        var rowKey = key.Length <= FieldLimits.MaximumKeyLength ? stackalloc byte[RowKey.UsualLength] : new byte[RowKey.UsualLength + key.Length];
        var prefix = RowKey.WritePrefix(rowKey, table);
        key.CopyTo(rowKey[prefix..]);
        rowKey = rowKey[..(prefix + key.Length)];
        var present = RowMetadata.None;
        using (var stored = view.Database.Get(Family.Rows, rowKey, view.ReadOptions))
        {
            if (stored.Found)
            {
                var record = RowRecord.Read(stored.Bytes);
                present = record.Held;
                if (record.Held.Revision <= revision)
                {
                    return view.Cleared.RevisionOf(rowKey, record.Held.Revision, revision) > 0 ? null : record.ToRow(key);
                }
            }
        }

        if (revision == view.Position.Revision)
        {
            return null;
        }

        _history ??= new HistoryLookup(view);
        return _history.FindAt(rowKey, present, revision) ? RowRecord.Read(_history.Value).ToRow(key) : null;
    }

    public IEnumerable<Row> Range(string table, KeyRange range, long revision, bool descending = false)
    {
        Check(revision);
        return Walk(table, range, revision, descending);
    }

    public long Count(string table, KeyRange range, long revision)
    {
        Check(revision);
        if (IsEmpty(range))
        {
            return 0;
        }

        using var walk = Open(table, range, revision, descending: false);
        var count = 0L;
        while (walk.Next())
        {
            count++;
        }

        return count;
    }

    public long Count(string table, ref KeyRange rest, long revision, int most)
    {
        Check(revision);
        if (IsEmpty(rest))
        {
            return 0;
        }

        using var walk = Open(table, rest, revision, descending: false);
        var count = 0;
        while (count < most && walk.Next())
        {
            count++;
        }

        if (count == most)
        {
            // The first key after the last one that was counted.
            rest = rest with { Start = (byte[])[.. walk.Key, 0] };
        }

        return count;
    }

    public IEnumerable<RowName> RowsOfLease(long lease)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return WalkLease(lease);
    }

    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        _history?.Dispose();
        // Release the RocksDB memory of iterators that callers abandoned.
        _walks?.ForEach(static walk => walk.Dispose());
        view.Leave();
    }

    private static bool IsEmpty(KeyRange range) =>
        !range.End.IsEmpty && range.Start.Span.SequenceCompareTo(range.End.Span) >= 0;

    private IEnumerable<Row> Walk(string table, KeyRange range, long revision, bool descending)
    {
        if (IsEmpty(range))
        {
            yield break;
        }

        ObjectDisposedException.ThrowIf(_disposed, this);
        var walk = Open(table, range, revision, descending);
        (_walks ??= []).Add(walk);
        try
        {
            while (walk.Next())
            {
                yield return walk.Record.ToRow(walk.Key);
            }
        }
        finally
        {
            _walks.Remove(walk);
            walk.Dispose();
        }
    }

    private IEnumerable<RowName> WalkLease(long lease)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var cursor = OpenLease(lease);
        (_walks ??= []).Add(cursor);
        try
        {
            for (var stands = cursor.First(); stands; stands = cursor.Next())
            {
                var rowKey = LeaseIndex.RowKeyOf(cursor.Key);
                yield return new RowName(Encoding.UTF8.GetString(RowKey.TableOf(rowKey)), RowKey.KeyOf(rowKey).ToArray());
            }
        }
        finally
        {
            _walks.Remove(cursor);
            cursor.Dispose();
        }
    }

    private Cursor OpenLease(long lease)
    {
        Span<byte> from = stackalloc byte[LeaseIndex.LeaseLength];
        Span<byte> to = stackalloc byte[LeaseIndex.LeaseLength];
        LeaseIndex.WritePrefix(from, lease);
        LeaseIndex.WritePrefix(to, lease + 1);
        return view.Walk(Family.LeaseRows, from, to);
    }

    private RangeWalk Open(string table, KeyRange range, long revision, bool descending)
    {
        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        return new RangeWalk(view, from, to, revision, descending);
    }

    private void Check(long revision)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Invariant.Holds(revision <= view.Position.Revision, "a revision that is read is in the view");
        Invariant.Holds(revision >= view.Floor, "a revision that is read has not been compacted");
    }
}
