using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads the records of consecutive revisions from the change log. The first few are fetched by key, and the rest with
/// a cursor: a reader that keeps up needs only one or two, and opening a cursor searches every new file.
/// </summary>
internal sealed class ChangeRecords(ReadView view) : IDisposable
{
    private const int MaxLookups = 8;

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

    /// <summary>
    /// Moves to a revision; false if it has no record. After the first call, each revision must follow the previous
    /// one.
    /// </summary>
    public bool MoveTo(long revision)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Release();
        Span<byte> key = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        if (_lookups < MaxLookups)
        {
            _lookups++;
            _found = view.Database.Get(Family.Changes, key, view.ReadOptions);
            return _found.Found;
        }

        var isOpen = _cursor is not null;
        _cursor ??= view.OpenCursor(Family.Changes, from: key, to: []);
        return (isOpen ? _cursor.Next() : _cursor.First()) && _cursor.Key.SequenceEqual(key);
    }

    /// <summary>
    /// Moves past the revisions that a restore has skipped, after <see cref="MoveTo"/> found no record. They end with a
    /// revision that has no changes.
    /// </summary>
    /// <returns>That revision.</returns>
    public long MovePastSkipped(long revision)
    {
        Span<byte> key = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        _lookups = MaxLookups;
        _cursor?.Dispose();
        _cursor = view.OpenCursor(Family.Changes, from: key, to: []);
        Expect.That(
            _cursor.First() && new ChangeReader(_cursor.Value).Count == 0,
            "the change log must have every revision that was not skipped"
        );
        return BinaryPrimitives.ReadInt64BigEndian(_cursor.Key);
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
