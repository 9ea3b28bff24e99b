using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Returns memory to the operating system after large entries and records, by forcing collections and trimming the
/// native heap. The garbage collector would wait until the heap is full, which in a container leaves too little for
/// RocksDB. The class is static because all stores share the process's heap.
/// </summary>
/// <remarks>
/// All sizes are in bytes. "The heap" is the managed one. The native heap is that of the C library, from which RocksDB
/// allocates; trimming it returns its free pages. The resident size is the physical memory of the whole process. The
/// limit of the heap is three quarters of that of a container.
/// <para>
/// Three checks can force a collection. Each watches another figure. In a container of 512 MiB, the heap's limit is
/// 384 MiB, and they collect at about these sizes:
/// </para>
/// <code>
/// AfterEntry           what large entries have allocated     48 MiB since the last collection
///                      or the large object heap              24 MiB more than after the last collection
/// AfterRecord          the heap                              32 to 96 MiB more than after the last collection
/// CollectIfNearLimit   the resident size                     307 MiB; from 410 MiB on, even with a long pause
/// </code>
/// Only the first line applies with any amount of memory. The others apply if <see cref="HasLittleMemory"/>.
/// </remarks>
public static class MemoryReturn
{
    /// <summary>
    /// Trim the native heap after this many bytes. Flushes and compactions leave holes of several times the bytes
    /// written.
    /// </summary>
    private const long BytesPerTrim = 16 << 20;

    /// <summary>A longer entry, record or body leaves arrays that only a full collection frees.</summary>
    private const long MaxShortLength = 64 << 10;

    /// <summary>A full collection takes about a tenth of a second for this many bytes of small objects.</summary>
    private const long MaxSmallObjectBytesForQuickCollection = 48 << 20;

    /// <summary>
    /// The index of the large object heap in the collector's list. Generations 0 to 2 come before it.
    /// </summary>
    private const int LargeObjectHeap = 3;

    // How much garbage is worth a collection: an eighth of the heap's limit.
    private static readonly long _garbageThreshold = MemoryPlan.OfProcess.Heap / 8;

    private static readonly Lock _collecting = new();

    // The baselines from which growth is measured: the heap (for AfterRecord), the resident size (for
    // CollectIfNearLimit) and the large object heap (for AfterEntry), each after a forced collection.
    private static long _heapAfterCollection;
    private static long _residentAfterCollection;
    private static long _largeObjectsAfterCollection;

    // What large entries have allocated since the last collection, and what entries have used since the last trim.
    private static long _garbageSinceCollection;
    private static long _bytesSinceTrim;

    // The total that the process had allocated when it started the last background collection.
    private static long _allocatedAtBackground;

    /// <summary>
    /// Whether a full collection would pause all threads only briefly. That depends on the number of small objects, of
    /// which open requests can have millions. A leader that pauses for long loses its followers.
    /// </summary>
    private static bool IsCollectionQuick
    {
        get
        {
            var generations = GC.GetGCMemoryInfo().GenerationInfo;
            var bytes = 0L;
            foreach (var generation in generations[..LargeObjectHeap])
            {
                bytes += generation.SizeAfterBytes - generation.FragmentationAfterBytes;
            }

            return bytes <= MaxSmallObjectBytesForQuickCollection;
        }
    }

    /// <summary>
    /// Whether the heap's limit is so small that saving memory matters more than speed. This does not depend on how
    /// much is in use.
    /// </summary>
    private static bool HasLittleMemory => NativeHeap.IsMemoryShort;

    private static long HeapLimit => 8 * _garbageThreshold;

    private static long LargeObjects => GC.GetGCMemoryInfo().GenerationInfo[LargeObjectHeap].SizeAfterBytes;

    /// <summary>Called after an entry was applied. Collects or trims if enough garbage has accumulated.</summary>
    /// <param name="allocated">The bytes that applying it has allocated.</param>
    internal static void AfterEntry(int length, long allocated)
    {
        var hasMuchGarbage = CountGarbage(allocated);
        var isLong = length + allocated > MaxShortLength;
        var isDue = hasMuchGarbage || (isLong && HasLittleMemory && HaveLargeObjectsGrown());
        if (isDue && IsCollectionQuick)
        {
            Collect();
        }
        else if (Interlocked.Add(ref _bytesSinceTrim, length + allocated) > BytesPerTrim)
        {
            Trim();
        }

        CollectIfNearLimit(length + allocated);
    }

    /// <summary>
    /// Allocates an uninitialized array for a row. One entry, or one page for another site, can go through more large
    /// rows than fit into memory, so a check at its end would come too late.
    /// </summary>
    internal static byte[] Allocate(int length)
    {
        CollectIfNearLimit(length);
        return GC.AllocateUninitializedArray<byte>(length);
    }

    /// <summary>
    /// Collects if the process is near the limit of its container. Only the system knows the sum of the heap, its free
    /// regions and RocksDB's memory.
    /// </summary>
    /// <param name="length">
    /// The length of a request body, a response or an entry. For short ones this does nothing.
    /// </param>
    public static void CollectIfNearLimit(long length)
    {
        if (length <= MaxShortLength || !HasLittleMemory)
        {
            return;
        }

        lock (_collecting)
        {
            var resident = NativeHeap.ReadResident();

            // Growth is measured from the lowest size since the last forced collection.
            _residentAfterCollection = Math.Min(_residentAfterCollection, resident);
            if (resident <= MaxResident(_residentAfterCollection, HeapLimit))
            {
                return;
            }

            // Pause all threads only if the pause is short, or the process is about to run out of memory.
            if (IsCollectionQuick || resident > CriticalResident(_residentAfterCollection, HeapLimit))
            {
                Collect();
                _residentAfterCollection = NativeHeap.ReadResident();
            }
            else
            {
                CollectInBackground();
            }
        }
    }

    /// <summary>
    /// Called after a record of a table without a leader was read, written or received. Many threads leave arrays
    /// behind, so this collects according to the growth of the heap.
    /// </summary>
    public static void AfterRecord(long length)
    {
        if (length <= MaxShortLength || !HasLittleMemory)
        {
            return;
        }

        lock (_collecting)
        {
            var heap = GC.GetTotalMemory(forceFullCollection: false);
            _heapAfterCollection = Math.Min(_heapAfterCollection, heap);
            if (heap > MaxHeap(_heapAfterCollection, HeapLimit))
            {
                Collect();
                _heapAfterCollection = GC.GetTotalMemory(forceFullCollection: false);
            }
        }

        CollectIfNearLimit(length);
    }

    /// <summary>
    /// The heap size that triggers the next collection. Beyond half of the limit less garbage is allowed, because two
    /// stores and the program's code take the rest of a small container.
    /// </summary>
    /// <param name="afterCollection">The heap size after the last collection.</param>
    internal static long MaxHeap(long afterCollection, long limit) =>
        Math.Clamp(limit / 2, afterCollection + (limit / 12), afterCollection + (limit / 4));

    /// <summary>
    /// The resident size that triggers the next collection: 4/5 of the heap's limit, which is 60 % of a container. If
    /// the last collection ended near that, a 12th of the limit must be added first, so that collections do not repeat.
    /// </summary>
    /// <param name="afterCollection">The resident size after the last collection.</param>
    internal static long MaxResident(long afterCollection, long limit) =>
        Math.Max(limit / 5 * 4, afterCollection + (limit / 12));

    /// <summary>
    /// The resident size above which even a long pause is acceptable: 16/15 of the heap's limit, which is 80 % of a
    /// container.
    /// </summary>
    /// <param name="afterCollection">The resident size after the last collection.</param>
    internal static long CriticalResident(long afterCollection, long limit) =>
        Math.Max(limit / 15 * 16, afterCollection + (limit / 12));

    /// <summary>
    /// Starts a background collection, which frees garbage for reuse without pausing threads, so that the heap need not
    /// grow.
    /// </summary>
    private static void CollectInBackground()
    {
        var allocated = GC.GetTotalAllocatedBytes();
        if (allocated > _allocatedAtBackground + _garbageThreshold)
        {
            _allocatedAtBackground = allocated;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            Trim();
        }
    }

    /// <summary>Counts what an entry has allocated, and returns whether the total is worth a collection.</summary>
    private static bool CountGarbage(long allocated)
    {
        // Only entries that allocate much by themselves, a 64th of the heap's limit, count.
        var allocatedMuch = allocated > _garbageThreshold / 8;
        return allocatedMuch && Interlocked.Add(ref _garbageSinceCollection, allocated) > _garbageThreshold;
    }

    /// <summary>Whether large objects have grown by a 16th of the heap's limit since the last collection.</summary>
    private static bool HaveLargeObjectsGrown() =>
        LargeObjects > Volatile.Read(ref _largeObjectsAfterCollection) + (_garbageThreshold / 2);

    /// <summary>Collects and compacts everything, with all threads paused.</summary>
    private static void Collect()
    {
        Volatile.Write(ref _garbageSinceCollection, 0);
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        Volatile.Write(ref _largeObjectsAfterCollection, LargeObjects);
        Trim();
    }

    private static void Trim()
    {
        Volatile.Write(ref _bytesSinceTrim, 0);
        NativeHeap.Trim();
    }
}
