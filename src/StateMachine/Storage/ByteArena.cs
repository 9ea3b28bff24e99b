namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// An arena allocator for memory that is needed while one entry is applied, and is then freed at once.
/// </summary>
internal sealed class ByteArena
{
    private const int ChunkLength = 64 << 10;
    private const int MaxRetainedLength = 1 << 20;

    private byte[] _chunk = new byte[ChunkLength];
    private int _used;

    /// <summary>Allocates uninitialized memory.</summary>
    public Memory<byte> Allocate(int length)
    {
        if (length > _chunk.Length - _used)
        {
            // Earlier allocations keep the old chunk alive for as long as they are referenced.
            _chunk = GC.AllocateUninitializedArray<byte>(
                (int)Math.Min(Array.MaxLength, Math.Max((long)length, 2L * _chunk.Length))
            );
            _used = 0;
        }

        var piece = _chunk.AsMemory(_used, length);
        _used += length;
        return piece;
    }

    /// <summary>Frees all allocations, so that their memory is reused.</summary>
    public void Reset()
    {
        _used = 0;
        if (_chunk.Length > MaxRetainedLength)
        {
            _chunk = new byte[ChunkLength];
        }
    }
}
