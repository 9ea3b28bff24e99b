using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Tells RocksDB how much room there is, so that it rewrites files only when the result fits: a rewrite keeps what it replaces
/// until it is done, and one that meets a full disk ends the store. What does not fit is put off.
/// </summary>
/// <remarks>
/// RocksDB's SST file manager decides whether a rewrite begins. On a tight disk, writes then wait for its end, since
/// they would take the room that it counts on.
/// </remarks>
internal sealed class SpaceLimit
{
    private const ulong FarAway = 1UL << 50;

    /// <summary>So much may be written beside a rewrite on a tight disk, so that short writes go on.</summary>
    private const long BesideRewrite = 1 << 20;

    /// <summary>RocksDB does not say when a rewrite of its own ends.</summary>
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(10);

    private readonly nint _manager;
    private readonly long _freeAtStart;
    private readonly Lock _setting = new();
    private readonly object _rewritten = new();
    private RocksFolder? _rocks;
    private long _room = long.MaxValue;
    private long _unchecked;
    private bool _stallsWrites = true;
    private volatile bool _isTight;
    private volatile bool _isGivingBack;

    /// <summary>Makes one for a store that is about to be opened.</summary>
    /// <param name="folder">The store's folder.</param>
    public SpaceLimit(string folder)
    {
        var environment = RocksApi.rocksdb_create_default_env();
        _manager = RocksApi.rocksdb_sst_file_manager_create(environment);
        RocksApi.rocksdb_env_destroy(environment);
        _freeAtStart = FreeIn(folder);
        if (IsSmallAtStart)
        {
            // RocksDB begins the rewrites that were put off as soon as it opens, before anybody tells the room.
            Allow(0);
        }
    }

    /// <summary>Has the options of a store name it.</summary>
    public void Join(nint options) => RocksApi.rocksdb_options_set_sst_file_manager(options, _manager);

    /// <summary>How long all files of rows are together.</summary>
    public long Files => (long)RocksApi.rocksdb_sst_file_manager_get_total_size(_manager);

    /// <summary>How many bytes rewrites need at most.</summary>
    public long Working => Math.Min(Files, SpaceReturn.MostAtOnce);

    private bool IsSmallAtStart => _freeAtStart < 2 * SpaceReturn.MostAtOnce;

    private bool IsRewriting => _isGivingBack || SumOf("rocksdb.num-running-compaction-sorted-runs") > 0;

    /// <summary>The free bytes of a folder's disk; the greatest number when it does not say.</summary>
    public static long FreeIn(string folder)
    {
        try
        {
            return new DriveInfo(OperatingSystem.IsWindows() ? Path.GetPathRoot(folder)! : folder).AvailableFreeSpace;
        }
        catch (IOException)
        {
            return long.MaxValue;
        }
    }

    /// <summary>The store is open for writing.</summary>
    public void Opened(RocksFolder rocks)
    {
        _rocks = rocks;
        if (IsSmallAtStart)
        {
            Allow(_room = _freeAtStart / 2);
            StallWrites(false);
        }
    }

    /// <summary>Says how many bytes rewrites may take of what the disk has left now.</summary>
    public void Set(long room)
    {
        lock (_setting)
        {
            (_room, _isTight) = (room, room < Working);
            if (!_isGivingBack)
            {
                Allow(room);
                StallWrites(room >= Files || room >= SumOf("rocksdb.estimate-pending-compaction-bytes"));
            }
        }
    }

    /// <summary>Waits, if these bytes could take the room of a rewrite that is under way.</summary>
    public void BeforeWrite(long bytes)
    {
        if (!_isTight || bytes == 0 || Interlocked.Add(ref _unchecked, bytes) < BesideRewrite)
        {
            return;
        }

        lock (_rewritten)
        {
            while (_isTight && IsRewriting)
            {
                Monitor.Wait(_rewritten, _poll);
            }
        }

        Volatile.Write(ref _unchecked, 0);
    }

    /// <summary>
    /// Runs rewrites whose room the caller measures. RocksDB goes by the length of what is replaced, which is no
    /// measure where much was removed. They must write nothing to the store.
    /// </summary>
    public T GiveBack<T>(Func<T> rewrite)
    {
        bool isAlone;
        lock (_setting)
        {
            (_isGivingBack, isAlone) = (true, _isTight);
            if (isAlone)
            {
                // Without a limit, the rewrites that were put off would begin.
                _rocks!.SetOption("disable_auto_compactions", "true");
            }

            Allow(long.MaxValue);
        }

        try
        {
            return rewrite();
        }
        finally
        {
            lock (_setting)
            {
                Allow(_room);
                if (isAlone)
                {
                    _rocks!.SetOption("disable_auto_compactions", "false");
                }

                _isGivingBack = false;
            }
        }
    }

    /// <summary>Lets it go; the store that was opened with it keeps it as long as it needs it.</summary>
    public void Release() => RocksApi.rocksdb_sst_file_manager_destroy(_manager);

    /// <summary>
    /// RocksDB holds writes and flushes back until the newest files are rewritten. While that is put off, it would hold
    /// back for ever the very writes that make room.
    /// </summary>
    private void StallWrites(bool stalls)
    {
        if (stalls != _stallsWrites && _rocks is not null)
        {
            // RocksDB's defaults, or as good as never.
            _stallsWrites = stalls;
            _rocks.SetOption("level0_stop_writes_trigger", stalls ? "36" : "1000000");
            _rocks.SetOption("level0_slowdown_writes_trigger", stalls ? "20" : "1000000");
        }
    }

    private long SumOf(string property)
    {
        var sum = 0L;
        foreach (var family in _rocks is null ? [] : _rocks.Families)
        {
            sum += (long)_rocks!.Number(property, family);
        }

        return sum;
    }

    /// <remarks>
    /// RocksDB begins a rewrite when its files, the inputs of all rewrites and the buffer are within the most that it may take;
    /// and gives up one that is under way, as if the disk had failed, when files and inputs alone are not. So both are set far
    /// away, such that the first is the inputs being within the room, and the second never comes.
    /// </remarks>
    private void Allow(long room)
    {
        var left = (ulong)Math.Clamp(room, 0, (long)FarAway);
        RocksApi.rocksdb_sst_file_manager_set_compaction_buffer_size(_manager, FarAway + left);
        RocksApi.rocksdb_sst_file_manager_set_max_allowed_space_usage(_manager, RocksApi.rocksdb_sst_file_manager_get_total_size(_manager) + FarAway + (2 * left));
    }
}
