using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Locks;

/// <summary>
/// An in-memory index of the guards in <see cref="SystemTables.Locks"/>. A guard is a key prefix that only its lock's
/// holder may write. A write to a table without guards needs no prefix lookup; otherwise it needs one for each distinct
/// prefix length. Only the applying thread uses the index.
/// </summary>
/// <remarks>
/// For example, with guards on <c>a/</c>, <c>b/</c> and <c>jobs/</c>, a write of <c>jobs/7</c> looks up its first 2 and
/// its first 5 bytes. It finds the lock that guards <c>jobs/</c>, so it must come with that lock's fence:
/// the fencing token that the holder received with the lock.
/// </remarks>
internal sealed class Guards
{
    /// <summary>The memory overhead of one guard.</summary>
    private const int BytesOfGuard = 320;

    // Each lock's current guards, so that Update can remove them from the index.
    private readonly Dictionary<string, ImmutableArray<Guard>> _guardsByLock = [];

    // The index, by the table's name in UTF-8. The second field looks a name up in it without allocating an array.
    private readonly Dictionary<byte[], TableGuards> _tables = new(KeysByBytes.Instance);
    private readonly Dictionary<byte[], TableGuards>.AlternateLookup<ReadOnlySpan<byte>> _tablesBySpan;
    private long _memory;

    public Guards() => _tablesBySpan = _tables.GetAlternateLookup<ReadOnlySpan<byte>>();

    public bool Any => _tables.Count > 0;

    /// <summary>The locks that have guards, in an order that differs between replicas.</summary>
    public IReadOnlyDictionary<string, ImmutableArray<Guard>> ByLock => _guardsByLock;

    /// <summary>The approximate memory of all guards, in bytes. Safe from any thread.</summary>
    public long Memory => Volatile.Read(ref _memory);

    /// <summary>
    /// Updates the index from a lock's row. Called for every lock when a store is opened, and then for each that a
    /// transaction changes.
    /// </summary>
    /// <param name="value">The row's value; empty when it was removed.</param>
    public void Update(string name, ReadOnlySpan<byte> value)
    {
        if (_guardsByLock.Remove(name, out var before))
        {
            foreach (var guard in before)
            {
                Remove(name, guard);
                Interlocked.Add(ref _memory, -MemoryOf(name, guard));
            }
        }

        if (!value.IsEmpty && LockRow.Read(value) is { Guards.IsEmpty: false } lockRow)
        {
            _guardsByLock.Add(name, lockRow.Guards);
            foreach (var guard in lockRow.Guards)
            {
                Add(name, guard);
                Interlocked.Add(ref _memory, MemoryOf(name, guard));
            }
        }
    }

    /// <summary>
    /// Returns the first lock, by name, that guards the key and whose fence the writer did not send; null if there is
    /// none.
    /// </summary>
    /// <param name="fences">The writer's fences, already validated.</param>
    public string? FindMissingFence(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, ReadOnlySpan<Fence> fences)
    {
        if (!_tablesBySpan.TryGetValue(table, out var guarded))
        {
            return null;
        }

        var firstLock = (string?)null;
        foreach (var (length, prefixes) in guarded.ByLength)
        {
            // The lengths ascend, so no further prefix can match.
            if (length > key.Length)
            {
                break;
            }

            if (prefixes.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key[..length], out var locks))
            {
                firstLock = FirstWithoutFence(firstLock, locks, fences);
            }
        }

        return firstLock;
    }

    /// <summary>
    /// Returns the first lock, by name, that guards any key of the range and whose fence the writer did not send; null
    /// if there is none.
    /// </summary>
    /// <param name="start">The first key; empty for the first of the table.</param>
    /// <param name="end">The exclusive end; empty for no bound.</param>
    /// <param name="fences">The writer's fences, already validated.</param>
    public string? FindMissingFence(
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        ReadOnlySpan<Fence> fences
    )
    {
        var isEmpty = !end.IsEmpty && start.SequenceCompareTo(end) >= 0;
        if (isEmpty || !_tablesBySpan.TryGetValue(table, out var guarded))
        {
            return null;
        }

        var firstLock = (string?)null;
        foreach (var prefixes in guarded.ByLength.Values)
        {
            foreach (var (prefix, locks) in prefixes)
            {
                if (Overlaps(start, end, prefix))
                {
                    firstLock = FirstWithoutFence(firstLock, locks, fences);
                }
            }
        }

        return firstLock;
    }

    /// <summary>
    /// Estimates the memory of one guard. Its strings are stored in UTF-16, and its prefix in UTF-8 too.
    /// </summary>
    private static long MemoryOf(string name, Guard guard) =>
        BytesOfGuard
        + (2 * (name.Length + guard.Table.Length + guard.Prefix.Length))
        + Encoding.UTF8.GetByteCount(guard.Prefix);

    /// <summary>
    /// Whether some key with the prefix is in the range: the prefix is before its end, and its start is before the
    /// prefix or among those keys.
    /// </summary>
    private static bool Overlaps(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, ReadOnlySpan<byte> prefix) =>
        (end.IsEmpty || prefix.SequenceCompareTo(end) < 0)
        && (start.SequenceCompareTo(prefix) <= 0 || start.StartsWith(prefix));

    /// <summary>
    /// Returns the smaller of <paramref name="firstLock"/>, the result so far, and the first of the locks without a
    /// fence. Choosing by name makes all replicas report the same lock.
    /// </summary>
    private static string? FirstWithoutFence(string? firstLock, SortedSet<string> locks, ReadOnlySpan<Fence> fences)
    {
        foreach (var name in locks)
        {
            if (firstLock is not null && string.CompareOrdinal(firstLock, name) <= 0)
            {
                return firstLock;
            }

            if (!HasFence(name, fences))
            {
                return name;
            }
        }

        return firstLock;
    }

    private static bool HasFence(string name, ReadOnlySpan<Fence> fences)
    {
        foreach (var fence in fences)
        {
            if (fence.Lock == name)
            {
                return true;
            }
        }

        return false;
    }

    private void Add(string name, Guard guard)
    {
        var table = Encoding.UTF8.GetBytes(guard.Table);
        var prefix = Encoding.UTF8.GetBytes(guard.Prefix);
        if (!_tables.TryGetValue(table, out var guarded))
        {
            _tables.Add(table, guarded = new TableGuards([]));
        }

        if (!guarded.ByLength.TryGetValue(prefix.Length, out var prefixes))
        {
            guarded.ByLength.Add(
                prefix.Length,
                prefixes = new Dictionary<byte[], SortedSet<string>>(KeysByBytes.Instance)
            );
        }

        if (!prefixes.TryGetValue(prefix, out var locks))
        {
            prefixes.Add(prefix, locks = new SortedSet<string>(StringComparer.Ordinal));
        }

        locks.Add(name);
    }

    private void Remove(string name, Guard guard)
    {
        var table = Encoding.UTF8.GetBytes(guard.Table);
        var prefix = Encoding.UTF8.GetBytes(guard.Prefix);
        var guarded = _tables[table];
        var prefixes = guarded.ByLength[prefix.Length];
        prefixes[prefix].Remove(name);
        if (prefixes[prefix].Count == 0)
        {
            prefixes.Remove(prefix);
        }

        if (prefixes.Count == 0)
        {
            guarded.ByLength.Remove(prefix.Length);
        }

        if (guarded.ByLength.Count == 0)
        {
            _tables.Remove(table);
        }
    }

    /// <summary>The locks of each guarded prefix of a table, shorter prefixes first.</summary>
    private sealed record TableGuards(SortedDictionary<int, Dictionary<byte[], SortedSet<string>>> ByLength);
}
