using System.Buffers;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over a range at a view's own revision. It jumps over the known <see cref="RowGaps"/>, and reports those
/// that it meets among its first rows.
/// </summary>
/// <param name="from">The first row key.</param>
/// <param name="to">The exclusive end, as a row key.</param>
/// <param name="fillsCache">Whether the blocks that it reads stay in RocksDB's cache.</param>
internal sealed class ListIterator(ReadView view, byte[] from, byte[] to, bool descending, bool fillsCache)
    : IRangeIterator
{
    private const int WatchedMoves = 1024;

    // A move that has passed this many removed rows has found a gap. Opening a cursor counts too, so neighbours merge.
    private const int MinGapCost = 128;
    private const int CursorCost = 48;

    // Each part gets a cursor of its own, because only a bound keeps RocksDB from walking on through removed rows.
    private readonly List<(byte[] From, byte[] To)> _parts = view.Database.Gaps.PartsOf(view, from, to);
    private readonly ArrayBufferWriter<byte> _lastKey = new();
    private Cursor? _cursor;
    private int _opened;
    private long _moves;
    private long _cost;
    private bool _disposed;

    public ReadOnlySpan<byte> Key => RowKey.KeyOf(_cursor!.Key);

    public RowRecord Record => RowRecord.Read(_cursor!.Value);

    public bool Next()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (++_moves > WatchedMoves)
        {
            return Move();
        }

        _lastKey.ResetWrittenCount();
        _lastKey.Write(_cursor is null ? [] : _cursor.Key);
        _cost = -ScannedKeys.Tombstones;
        var hasRow = Move();
        if (_cost + ScannedKeys.Tombstones >= MinGapCost)
        {
            var left = _lastKey.WrittenCount == 0 ? null : _lastKey.WrittenSpan.ToArray();
            var reached = hasRow ? _cursor!.Key.ToArray() : null;
            var (lower, upper) = descending ? (reached, left) : (left, reached);
            view.Database.Gaps.OnFound(view, lower is null ? from : [.. lower, 0], upper ?? to, view.Position.Revision);
        }

        return hasRow;
    }

    public void Dispose()
    {
        _disposed = true;
        _cursor?.Dispose();
    }

    private bool Move()
    {
        while ((descending ? _cursor?.Previous() : _cursor?.Next()) == true || OpenNextPart())
        {
            if (!view.Cleared.Any || view.Cleared.RevisionOf(_cursor!.Key, RowRecord.RevisionOf(_cursor.Value)) == 0)
            {
                return true;
            }

            _cost++;
        }

        return false;
    }

    private bool OpenNextPart()
    {
        while (_opened < _parts.Count)
        {
            var part = _parts[descending ? _parts.Count - 1 - _opened : _opened];
            _opened++;
            _cost += CursorCost;
            _cursor?.Dispose();
            _cursor = view.OpenCursor(Family.Rows, part.From, part.To, fillsCache);
            if (descending ? _cursor.Last() : _cursor.First())
            {
                return true;
            }
        }

        return false;
    }
}
