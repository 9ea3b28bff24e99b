using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Gives the system back what entries have left. The garbage collector would wait until the heap is full, and in a
/// container a full heap leaves RocksDB too little. The heap is the process's, whichever store has filled it.
/// </summary>
public static class MemoryReturn
{
    /// <summary>Flushes and merges leave holes of several times the bytes that entries write.</summary>
    private const long BytesOfTrim = 16 << 20;

    /// <summary>The request of such an entry has left arrays that only a full collection frees.</summary>
    private const long LongEntry = 64 << 10;

    /// <summary>A full collection takes about a tenth of a second for so many bytes of small objects.</summary>
    private const long QuickSmallObjects = 48 << 20;

    private const int LargeObjectHeap = 3;

    private static readonly long _muchGarbage = MemoryPlan.OfProcess.Heap / 8;

    private static readonly Lock _collecting = new();

    private static long _heapLeft;
    private static long _residentLeft;
    private static long _garbage;
    private static long _untrimmed;
    private static long _largeObjectsLeft;
    private static long _allocatedAtBackground;

    /// <summary>
    /// Whether a full collection stops all threads only briefly. That depends on the small objects, of which open
    /// requests have millions. A leader that stands still for them loses its followers.
    /// </summary>
    private static bool IsQuick
    {
        get
        {
            var generations = GC.GetGCMemoryInfo().GenerationInfo;
            var bytes = 0L;
            foreach (var generation in generations[..LargeObjectHeap])
            {
                bytes += generation.SizeAfterBytes - generation.FragmentationAfterBytes;
            }

            return bytes <= QuickSmallObjects;
        }
    }

    private static long LargeObjects => GC.GetGCMemoryInfo().GenerationInfo[LargeObjectHeap].SizeAfterBytes;

    /// <summary>An entry was applied.</summary>
    /// <param name="length">Its length.</param>
    /// <param name="allocated">The bytes that applying it has allocated.</param>
    internal static void After(int length, long allocated)
    {
        var isDue = (allocated > _muchGarbage / 8 && Interlocked.Add(ref _garbage, allocated) > _muchGarbage)
            || (length + allocated > LongEntry && NativeHeap.IsShort
                && LargeObjects > Volatile.Read(ref _largeObjectsLeft) + (_muchGarbage / 2));
        if (isDue && IsQuick)
        {
            Collect();
        }
        else if (Interlocked.Add(ref _untrimmed, length + allocated) > BytesOfTrim)
        {
            Trim();
        }

        WhenNearLimit(length + allocated);
    }

    /// <summary>
    /// Collects if the process is near the limit of its container. Only the system knows the sum of the heap, its free
    /// regions and RocksDB's memory.
    /// </summary>
    /// <param name="length">The length of a body, answer or entry. Short ones cost nothing.</param>
    public static void WhenNearLimit(long length)
    {
        if (length <= LongEntry || !NativeHeap.IsShort)
        {
            return;
        }

        lock (_collecting)
        {
            var resident = NativeHeap.ReadResident();
            _residentLeft = Math.Min(_residentLeft, resident);
            if (resident <= MostResident(_residentLeft, 8 * _muchGarbage))
            {
                return;
            }

            if (IsQuick || resident > CriticalResident(_residentLeft, 8 * _muchGarbage))
            {
                Collect();
                _residentLeft = NativeHeap.ReadResident();
            }
            else
            {
                CollectInBackground();
            }
        }
    }

    /// <summary>
    /// A record of a table without a leader was read, written or received. Many threads leave their arrays behind, so
    /// this goes by how far the heap has grown.
    /// </summary>
    /// <param name="length">Its length.</param>
    public static void AfterRecord(long length)
    {
        if (length <= LongEntry || !NativeHeap.IsShort)
        {
            return;
        }

        lock (_collecting)
        {
            var heap = GC.GetTotalMemory(forceFullCollection: false);
            _heapLeft = Math.Min(_heapLeft, heap);
            if (heap > MostHeap(_heapLeft, 8 * _muchGarbage))
            {
                Collect();
                _heapLeft = GC.GetTotalMemory(forceFullCollection: false);
            }
        }

        WhenNearLimit(length);
    }

    /// <summary>
    /// How far the heap may grow until the next collection. Beyond half of its limit it gets less room for garbage,
    /// since two stores and the program's code take the rest of a small container.
    /// </summary>
    /// <param name="left">What the last collection has left.</param>
    /// <param name="limit">The heap's limit.</param>
    internal static long MostHeap(long left, long limit) =>
        Math.Clamp(limit / 2, left + (limit / 12), left + (limit / 4));

    /// <summary>How much the process may hold until the next collection: about 60 % of a container.</summary>
    /// <param name="left">What the last collection has left.</param>
    /// <param name="limit">The heap's limit.</param>
    internal static long MostResident(long left, long limit) => Math.Max(limit / 5 * 4, left + (limit / 12));

    /// <summary>How much it may hold before even a long pause is the lesser harm: about 80 % of a container.</summary>
    /// <param name="left">What the last collection has left.</param>
    /// <param name="limit">The heap's limit.</param>
    internal static long CriticalResident(long left, long limit) => Math.Max(limit / 15 * 16, left + (limit / 12));

    /// <summary>Frees garbage for the heap's own use, so that it need not grow, while all threads go on.</summary>
    private static void CollectInBackground()
    {
        var allocated = GC.GetTotalAllocatedBytes();
        if (allocated > _allocatedAtBackground + _muchGarbage)
        {
            _allocatedAtBackground = allocated;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            Trim();
        }
    }

    private static void Collect()
    {
        Volatile.Write(ref _garbage, 0);
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        Volatile.Write(ref _largeObjectsLeft, LargeObjects);
        Trim();
    }

    private static void Trim()
    {
        Volatile.Write(ref _untrimmed, 0);
        NativeHeap.Trim();
    }
}
