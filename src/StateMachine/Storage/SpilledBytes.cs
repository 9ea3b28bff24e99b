using System.Buffers;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Bytes that are stored in a file, and loaded into memory only while they are in use.</summary>
internal sealed class SpilledBytes : MemoryManager<byte>
{
    private readonly StoreFile _file;
    private readonly long _offset;
    private readonly int _length;

    // The bytes as they were last loaded. The array stays alive while a caller has a span of it. After that the garbage
    // collector may free it, and the next use reads the file again.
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

    public override Span<byte> GetSpan() => Load();

    public override unsafe MemoryHandle Pin(int elementIndex = 0)
    {
        var pinned = GCHandle.Alloc(Load(), GCHandleType.Pinned);
        return new MemoryHandle((byte*)pinned.AddrOfPinnedObject() + elementIndex, pinned);
    }

    public override void Unpin()
    {
        // Disposing of the handle that Pin returned unpins the array.
    }

    protected override void Dispose(bool disposing)
    {
        // The caller of Write owns the file, and closes it.
    }

    private byte[] Load()
    {
        if (_loaded is not null && _loaded.TryGetTarget(out var bytes))
        {
            return bytes;
        }

        bytes = MemoryReturn.Allocate(_length);
        Invariant.Holds(_file.TryRead(bytes, _offset), "data that was appended to a temporary file must be readable");
        _loaded = new WeakReference<byte[]>(bytes);
        return bytes;
    }
}
