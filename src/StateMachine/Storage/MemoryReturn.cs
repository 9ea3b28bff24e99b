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

    private const int LargeObjectHeap = 3;

    private static readonly long _muchGarbage = MemoryPlan.OfProcess.Heap / 8;

    private static readonly Lock _collecting = new();

    private static long _heapLeft;
    private static long _residentLeft;
    private static long _garbage;
    private static long _untrimmed;
    private static long _largeObjectsLeft;

    private static long LargeObjects => GC.GetGCMemoryInfo().GenerationInfo[LargeObjectHeap].SizeAfterBytes;

    /// <summary>An entry was applied.</summary>
    /// <param name="length">Its length.</param>
    /// <param name="allocated">The bytes that applying it has allocated.</param>
    internal static void After(int length, long allocated)
    {
        if (allocated > _muchGarbage / 8 && Interlocked.Add(ref _garbage, allocated) > _muchGarbage)
        {
            Collect();
        }
        else if (length + allocated > LongEntry && NativeHeap.IsShort
            && LargeObjects > Volatile.Read(ref _largeObjectsLeft) + (_muchGarbage / 2))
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
            if (resident > MostResident(_residentLeft, 8 * _muchGarbage))
            {
                Collect();
                _residentLeft = NativeHeap.ReadResident();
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
