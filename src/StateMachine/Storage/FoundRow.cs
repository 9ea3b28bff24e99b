namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The row that <see cref="RowChanges"/> has looked up last, and on which its next write acts. The row's record is read
/// where it lies, so it is valid only until the row is released, or the cache changes.
/// </summary>
internal sealed class FoundRow(WrittenRowCache cache) : IDisposable
{
    private State _state;
    private RowMetadata _metadata;
    private byte[] _key = new byte[RowKey.UsualLength];
    private int _keyLength;

    // The record, for each of the states that have one.
    private ReadOnlyMemory<byte> _copied;
    private ulong _cachedAt;
    private PinnedValue _pinned;

    private enum State
    {
        /// <summary>No row is selected, so none may be written.</summary>
        Released,

        /// <summary>The selected row has no record anywhere.</summary>
        Absent,

        /// <summary>The entry has written or prefetched the row. Its record is empty if it does not exist.</summary>
        Copied,

        /// <summary>The record is in the cache of written rows.</summary>
        Cached,

        /// <summary>The record is in RocksDB's memory, which holds it until the release.</summary>
        Pinned,
    }

    public bool IsSelected => _state != State.Released;

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    public ref readonly RowMetadata Metadata => ref _metadata;

    public ReadOnlySpan<byte> Record =>
        _state switch
        {
            State.Cached => cache.RecordAt(_cachedAt),
            State.Pinned => _pinned.Bytes,
            _ => _copied.Span,
        };

    /// <summary>Releases the row, and prepares the lookup of another one.</summary>
    /// <returns>The new <see cref="Key"/>.</returns>
    public ReadOnlySpan<byte> MoveTo(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key)
    {
        Release();
        _keyLength = RowKey.Write(ref _key, table, key);
        return Key;
    }

    public void SelectCopied(in RowMetadata metadata, ReadOnlyMemory<byte> record) =>
        (_state, _metadata, _copied) = (State.Copied, metadata, record);

    public void SelectCached(ulong position)
    {
        (_state, _cachedAt) = (State.Cached, position);
        _metadata = RowRecord.Read(cache.RecordAt(position)).Metadata;
    }

    /// <summary>Takes over the result of a lookup in RocksDB.</summary>
    public void SelectStored(PinnedValue stored)
    {
        (_state, _pinned) = (stored.Found ? State.Pinned : State.Absent, stored);
        _metadata = stored.Found ? RowRecord.Read(stored.Bytes).Metadata : RowMetadata.None;
    }

    /// <summary>Gives up the record, but keeps the key selected, so that a write creates the row anew.</summary>
    public void BecomeAbsent()
    {
        Release();
        _state = State.Absent;
    }

    public void Release()
    {
        _pinned.Dispose();
        (_state, _metadata, _copied, _pinned) = (State.Released, default, default, default);
    }

    public void Dispose() => Release();
}
