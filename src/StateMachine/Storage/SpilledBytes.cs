using System.Buffers;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Bytes that are stored in a file, and loaded into memory only while they are in use.</summary>
internal sealed class SpilledBytes : MemoryManager<byte>
{
    private readonly StoreFile _file;
    private readonly long _offset;
    private readonly int _length;

    // A span keeps the array alive. Without one, the garbage collector frees it.
    private WeakReference<byte[]>? _loaded;

    private SpilledBytes(StoreFile file, int length)
    {
        _file = file;
        _offset = file.Length;
        _length = length;
    }

    /// <summary>Appends bytes to a file.</summary>
    /// <returns>The same bytes, readable as long as the file is open.</returns>
    public static ReadOnlyMemory<byte> Write(StoreFile file, ReadOnlySpan<byte> bytes)
    {
        var spilled = new SpilledBytes(file, bytes.Length);
        file.Append(bytes);
        return spilled.CreateMemory(bytes.Length);
    }

    /// <inheritdoc/>
    public override Span<byte> GetSpan() => Load();

    /// <inheritdoc/>
    public override unsafe MemoryHandle Pin(int elementIndex = 0)
    {
        var pinned = GCHandle.Alloc(Load(), GCHandleType.Pinned);
        return new MemoryHandle((byte*)pinned.AddrOfPinnedObject() + elementIndex, pinned);
    }

    /// <inheritdoc/>
    public override void Unpin()
    {
        // The handle that Pin returned frees the array.
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        // The file belongs to the entry.
    }

    private byte[] Load()
    {
        if (_loaded is not null && _loaded.TryGetTarget(out var bytes))
        {
            return bytes;
        }

        bytes = GC.AllocateUninitializedArray<byte>(_length);
        Invariant.Holds(_file.TryRead(bytes, _offset), "a file keeps what was appended to it");
        _loaded = new WeakReference<byte[]>(bytes);
        return bytes;
    }
}
