using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads records of the change log, one revision after the other. A reader that keeps up wants one or two, and a cursor searches every
/// new file before it shows the first. So the first few are looked up by their keys.
/// </summary>
internal sealed class ChangeRecords(ReadView view) : IDisposable
{
    private const int MostLookups = 8;

    private PinnedValue _found;
    private Cursor? _cursor;
    private int _lookups;
    private bool _disposed;

    /// <summary>The record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Current
    {
        get
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            return _found.Found ? _found.Bytes : _cursor!.Value;
        }
    }

    /// <summary>Goes to the first revision, or to the one behind the last; false when it has no record.</summary>
    public bool MoveTo(long revision)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Release();
        Span<byte> key = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        if (_lookups < MostLookups)
        {
            _lookups++;
            _found = view.Database.Get(Family.Changes, key, view.ReadOptions);
            return _found.Found;
        }

        var isOpen = _cursor is not null;
        _cursor ??= view.Walk(Family.Changes, key, []);
        return (isOpen ? _cursor.Next() : _cursor.First()) && _cursor.Key.SequenceEqual(key);
    }

    public void Dispose()
    {
        _disposed = true;
        Release();
        _cursor?.Dispose();
    }

    private void Release()
    {
        _found.Dispose();
        _found = default;
    }
}
