using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The memory budget for the values that one entry writes and returns. A short entry can name any number of large rows,
/// so values beyond the budget spill to unlinked temporary files. Only the applying thread uses it, except for
/// <see cref="ReleaseResponses"/>.
/// </summary>
/// <remarks>
/// A written value is needed only until its entry ends, when its file is closed. A value of a response is needed until
/// the client has received it, and nothing reports that. So responses and their files are tracked by weak references:
/// once the garbage collector has freed one, it is no longer in use.
/// </remarks>
/// <param name="budget">How many bytes stay in memory.</param>
internal sealed class EntryMemory(string folder, long budget) : IDisposable
{
    /// <summary>Shorter values are never spilled, because a reference into a file would take more memory.</summary>
    private const int MinSpilledLength = 128;

    /// <summary>
    /// A response may wait for a slow client, so values of this length also count against the budgets of later entries.
    /// </summary>
    private const int LongResponseLength = 64 << 10;

    /// <summary>
    /// A file's disk space is freed only as a whole, so at this length later entries start a new file.
    /// </summary>
    private const long MaxResponseFileLength = 64 << 20;

    /// <summary>
    /// Force a collection after this many spilled bytes. Otherwise the arrays of spilled values would pile up to the
    /// heap limit.
    /// </summary>
    private const long SpilledBytesPerCollection = 32 << 20;

    /// <summary>Only one call of <see cref="ReleaseResponses"/> in so many collects garbage.</summary>
    private const int ReleasesPerCollection = 8;

    // Responses outlive their entry, so the garbage collector closes these files.
    private readonly ConcurrentQueue<WeakReference<StoreFile>> _responseFiles = new();

    // The long values that responses keep in memory. One stops counting when the garbage collector has freed it.
    private readonly List<(WeakReference<byte[]> Value, int Length)> _longResponses = [];

    // The file to which responses spill now, and the file of the current entry's other values.
    private WeakReference<StoreFile>? _responseFile;
    private StoreFile? _valueFile;
    private long _reservedBytes;
    private long _spilledSinceCollection;
    private uint _releases;

    /// <summary>Counts bytes that the entry wants to keep in memory; false when they must go to a file.</summary>
    public bool TryReserve(int length)
    {
        _reservedBytes += length;
        return _reservedBytes <= budget || length < MinSpilledLength;
    }

    /// <summary>Moves bytes to a file, until <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> Spill(ReadOnlySpan<byte> bytes) => Spill(_valueFile ??= CreateUnlinkedFile(), bytes);

    /// <summary>Retains bytes until <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> Retain(ReadOnlyMemory<byte> bytes) =>
        TryReserve(bytes.Length) ? bytes : Spill(bytes.Span);

    /// <summary>Retains bytes for as long as they are referenced.</summary>
    public ReadOnlyMemory<byte> RetainForResponse(ReadOnlyMemory<byte> bytes)
    {
        var isShort = bytes.Length < LongResponseLength;
        var staysInMemory = TryReserve(bytes.Length) && (isShort || TryRetainLongResponse(bytes));
        return staysInMemory ? bytes : Spill(ResponseFile(), bytes.Span);
    }

    /// <summary>
    /// Frees the disk space of responses that were sent. Called by one thread other than the applying one.
    /// </summary>
    public void ReleaseResponses()
    {
        while (_responseFiles.TryPeek(out var oldest) && !oldest.TryGetTarget(out _))
        {
            _responseFiles.TryDequeue(out _);
        }

        if (!_responseFiles.IsEmpty && ++_releases % ReleasesPerCollection == 0)
        {
            // An idle node would never collect by itself.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }

    /// <summary>Begins the next entry.</summary>
    public void Clear()
    {
        _valueFile?.Dispose();
        _valueFile = null;
        _reservedBytes = 0;
    }

    public void Dispose() => _valueFile?.Dispose();

    /// <summary>
    /// Counts a long value that a response keeps in memory. False if all such values together would exceed the budget,
    /// or if it is not in an array whose lifetime can be tracked.
    /// </summary>
    private bool TryRetainLongResponse(ReadOnlyMemory<byte> bytes)
    {
        _longResponses.RemoveAll(static response => !response.Value.TryGetTarget(out _));
        if (
            _longResponses.Sum(static response => (long)response.Length) + bytes.Length > budget
            || !MemoryMarshal.TryGetArray(bytes, out var segment)
        )
        {
            return false;
        }

        _longResponses.Add((new WeakReference<byte[]>(segment.Array!), bytes.Length));
        return true;
    }

    private ReadOnlyMemory<byte> Spill(StoreFile file, ReadOnlySpan<byte> bytes)
    {
        _spilledSinceCollection += bytes.Length;
        if (_spilledSinceCollection > SpilledBytesPerCollection)
        {
            _spilledSinceCollection = 0;
            GC.Collect();
        }

        return SpilledBytes.Write(file, bytes);
    }

    private StoreFile ResponseFile()
    {
        if (_responseFile is null || !_responseFile.TryGetTarget(out var file) || file.Length >= MaxResponseFileLength)
        {
            file = CreateUnlinkedFile();
            _responseFile = new WeakReference<StoreFile>(file);
            _responseFiles.Enqueue(_responseFile);
        }

        return file;
    }

    private StoreFile CreateUnlinkedFile()
    {
        // Some file systems of Windows keep the name until the file is closed, so it must not be used again.
        var file = new StoreFile(folder, $"entry-{Guid.NewGuid():n}.spill", FileMode.CreateNew);
        // Unlink the file at once. It stays usable while it is open, and a crash leaves nothing behind.
        file.Delete();
        return file;
    }
}
