using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Tells RocksDB how much disk space it may use, so that it postpones a rewrite whose result would not fit. A rewrite
/// keeps its input files until it is done, and one that hits a full disk is fatal to the store.
/// </summary>
/// <remarks>
/// RocksDB's SST file manager decides whether a rewrite starts. On a tight disk, writes then wait for its end, because
/// they would use the space that it needs. The store attaches this limit to its options, calls <see cref="OnOpened"/>,
/// and then reports the free space with <see cref="Set"/> from time to time.
/// </remarks>
internal sealed class SpaceLimit
{
    /// <summary>More bytes than any disk has. <see cref="LimitRewritesTo"/> explains its use.</summary>
    private const ulong HugeOffset = 1UL << 50;

    /// <summary>
    /// On a tight disk, this many bytes may be written during a rewrite, so that short writes continue.
    /// </summary>
    private const long MaxBytesDuringRewrite = 1 << 20;

    /// <summary>Polling is needed because RocksDB does not signal the end of an automatic rewrite.</summary>
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(10);

    // The handle of RocksDB's SST file manager.
    private readonly nint _manager;
    private readonly long _freeAtStart;
    private readonly Lock _limitLock = new();

    // Writers wait on this while a rewrite runs. Nothing signals it: they poll.
    private readonly object _waitLock = new();

    // Null until the store is open for writing.
    private RocksFolder? _rocks;
    private long _freeSpace = long.MaxValue;
    private volatile bool _stallsWrites = true;

    // The bytes written on a tight disk since a writer last checked for a running rewrite.
    private long _bytesSinceCheck;

    // The disk is tight if it has less free space than rewrites may need.
    private volatile bool _isTight;

    // Whether RunUnlimited is running.
    private volatile bool _isUnlimited;

    public SpaceLimit(string folder)
    {
        var environment = RocksApi.rocksdb_create_default_env();
        _manager = RocksApi.rocksdb_sst_file_manager_create(environment);
        RocksApi.rocksdb_env_destroy(environment);
        _freeAtStart = FreeIn(folder);
        if (IsSmallAtStart)
        {
            // RocksDB starts postponed rewrites as soon as it opens, before the available space has been set.
            LimitRewritesTo(freeSpace: 0);
        }
    }

    /// <summary>Attaches the file manager to a store's options.</summary>
    public void AttachTo(nint options) => RocksApi.rocksdb_options_set_sst_file_manager(options, _manager);

    /// <summary>The total size of the store's SST files.</summary>
    public long Files => (long)RocksApi.rocksdb_sst_file_manager_get_total_size(_manager);

    /// <summary>How many bytes rewrites need at most.</summary>
    public long WorkingSpace => Math.Min(Files, SpaceReclaim.MaxRewriteBytes);

    /// <summary>Whether RocksDB delays writes while rewrites are behind. It does not if they lack space.</summary>
    public bool StallsWrites => _stallsWrites;

    /// <summary>Whether the disk had so little free space at the start that rewrites need a limit at once.</summary>
    private bool IsSmallAtStart => _freeAtStart < 2 * SpaceReclaim.MaxRewriteBytes;

    private bool IsRewriting => _isUnlimited || SumOf("rocksdb.num-running-compaction-sorted-runs") > 0;

    /// <summary>The free bytes of a folder's disk; the maximum value if unknown.</summary>
    public static long FreeIn(string folder)
    {
        try
        {
            return VolumeSize.Of(folder).Free;
        }
        catch (IOException)
        {
            return long.MaxValue;
        }
    }

    public void OnOpened(RocksFolder rocks)
    {
        _rocks = rocks;
        if (IsSmallAtStart)
        {
            // Until the first call of Set, rewrites get half of the free space, and the rest stays for writes.
            _freeSpace = _freeAtStart / 2;
            LimitRewritesTo(_freeSpace);
            SetWriteStalls(stalls: false);
        }
    }

    /// <summary>Sets how much of the currently free space rewrites may use.</summary>
    public void Set(long freeSpace)
    {
        lock (_limitLock)
        {
            var isTight = freeSpace < WorkingSpace;
            _freeSpace = freeSpace;
            _isTight = isTight;
            // While RunUnlimited runs, the limit stays lifted. It applies _freeSpace when it ends.
            if (!_isUnlimited)
            {
                LimitRewritesTo(freeSpace);

                // Let RocksDB stall writes only if the rewrites that would end the stall have enough space to run.
                SetWriteStalls(freeSpace >= Files || freeSpace >= SumOf("rocksdb.estimate-pending-compaction-bytes"));
            }
        }
    }

    /// <summary>Waits if writing these bytes could use the space that a running rewrite needs.</summary>
    public void BeforeWrite(long bytes)
    {
        if (!_isTight || bytes == 0)
        {
            return;
        }

        if (Interlocked.Add(ref _bytesSinceCheck, bytes) < MaxBytesDuringRewrite)
        {
            return;
        }

        lock (_waitLock)
        {
            while (_isTight && IsRewriting)
            {
                Monitor.Wait(_waitLock, _poll);
            }
        }

        Volatile.Write(ref _bytesSinceCheck, 0);
    }

    /// <summary>
    /// Runs rewrites without the limit, for a caller that measures their space itself. RocksDB estimates by the size of
    /// the input, which is far too high when much was removed. The callback must not write to the store.
    /// </summary>
    public T RunUnlimited<T>(Func<T> rewrite)
    {
        bool pausesAutoCompaction;
        lock (_limitLock)
        {
            _isUnlimited = true;
            pausesAutoCompaction = _isTight;
            if (pausesAutoCompaction)
            {
                // Otherwise lifting the limit would start the postponed rewrites.
                _rocks!.SetOption("disable_auto_compactions", "true");
            }

            LimitRewritesTo(long.MaxValue);
        }

        try
        {
            return rewrite();
        }
        finally
        {
            lock (_limitLock)
            {
                LimitRewritesTo(_freeSpace);
                if (pausesAutoCompaction)
                {
                    _rocks!.SetOption("disable_auto_compactions", "false");
                }

                _isUnlimited = false;
            }
        }
    }

    /// <summary>Releases the file manager. A store that was opened with it keeps its own reference.</summary>
    public void Release() => RocksApi.rocksdb_sst_file_manager_destroy(_manager);

    /// <summary>
    /// Turns RocksDB's write stalls on or off. It stalls writes and flushes until level 0 is rewritten. While that
    /// rewrite is postponed, it would block forever the very writes that free space.
    /// </summary>
    private void SetWriteStalls(bool stalls)
    {
        if (stalls != _stallsWrites && _rocks is not null)
        {
            // RocksDB's defaults, or practically never.
            _stallsWrites = stalls;
            _rocks.SetOption("level0_stop_writes_trigger", stalls ? "36" : "1000000");
            _rocks.SetOption("level0_slowdown_writes_trigger", stalls ? $"{CompactionDebt.FilesToDelay}" : "1000000");
        }
    }

    /// <summary>Adds up one of RocksDB's numeric properties over all column families.</summary>
    private long SumOf(string property)
    {
        var sum = 0L;
        foreach (var family in _rocks is null ? [] : _rocks.Families)
        {
            sum += (long)_rocks!.Number(property, family);
        }

        return sum;
    }

    /// <summary>Lets RocksDB start only the rewrites whose inputs together fit into this many bytes.</summary>
    /// <remarks>
    /// RocksDB starts a rewrite if files + inputs of all rewrites + buffer is within the maximum. It aborts a running
    /// one, as if the disk had failed, if files + inputs exceeds the maximum. So a huge offset is added to both buffer
    /// and maximum: the first test then means that the inputs fit the available space, and the second never triggers.
    /// </remarks>
    private void LimitRewritesTo(long freeSpace)
    {
        // files + inputs + (HugeOffset + left) <= files + HugeOffset + 2 * left holds exactly if inputs <= left.
        var left = (ulong)Math.Clamp(freeSpace, 0, (long)HugeOffset);
        RocksApi.rocksdb_sst_file_manager_set_compaction_buffer_size(_manager, HugeOffset + left);
        RocksApi.rocksdb_sst_file_manager_set_max_allowed_space_usage(
            _manager,
            RocksApi.rocksdb_sst_file_manager_get_total_size(_manager) + HugeOffset + (2 * left)
        );
    }
}
