using System.Collections.Concurrent;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Caches the newest layout of each placed table. Such a table is split into partitions, and its layout says which
/// members' disks own (store) each. Every request looks up its partition's owners here. Thread-safe.
/// </summary>
/// <remarks>
/// Layouts come from three sources, and the one with the highest version wins:
/// <list type="bullet">
/// <item>This node's Raft log, to which the leader commits them (<see cref="ReadLog"/>).</item>
/// <item>Other replicas (LayoutCache.Requests.cs). So a node whose log is behind still learns of a move.</item>
/// <item>This node's replica, which keeps a layout across a restart (<see cref="PersistAsync"/>).</item>
/// </list>
/// A table is identified by the revision that created it.
/// </remarks>
/// <param name="rows">The layouts and settings in this node's Raft log.</param>
internal sealed partial class LayoutCache(string node, PlacementRows rows, LocalReplicaManager local)
{
    /// <summary>The value of <see cref="_lastReadRowsVersion"/> that makes the next call read the log.</summary>
    private const long NotRead = -1;

    /// <summary>The <see cref="LayoutRow.Table"/> of a layout that a dropped table has left behind.</summary>
    private const long DroppedTable = 0;

    /// <summary>A replica set without any owner, so that no request reaches its quorum.</summary>
    private static readonly ReplicaSet _emptySet = new(Version: 0, Nodes: [], LocalIndex: -1, Current: 0)
    {
        Disks = [],
    };

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<long, CachedLayout> _layouts = new();
    private volatile PlacementSettings _settings = PlacementSettings.None;

    /// <summary>
    /// The <see cref="PlacementRows.Version"/> that was last read. That counter rises when the log changes a layout,
    /// the settings or a table.
    /// </summary>
    private long _lastReadRowsVersion = NotRead;

    /// <summary>The revision of the newest layout that was read from the log. Older ones are not read again.</summary>
    private long _readRevision;
    private long _changeCount;

    /// <summary>Rises after the cache has adopted a layout, or was cleared. It is no layout's version.</summary>
    public long Version => Volatile.Read(ref _changeCount);

    public PlacementRows Rows => rows;

    /// <summary>This node's disk. Its id (<c>Origin</c>) changes whenever it may have lost rows.</summary>
    public Disk LocalDisk => new(node, local.Open().Origin);

    /// <summary>The placement settings (zones, weights and pauses), as far as this node has applied the log.</summary>
    public PlacementSettings Settings
    {
        get
        {
            RefreshIfLogChanged();
            return _settings;
        }
    }

    /// <summary>The layout of a table, by the revision that created it; null when this node knows none.</summary>
    public TableLayout? Of(long table) => Find(table)?.Layout;

    /// <summary>The disks that own any partition of a table; empty when this node knows no layout.</summary>
    public IReadOnlyList<Disk> OwnersOf(long table) => Find(table)?.Owners ?? [];

    /// <summary>The replica set of a placed partition; empty when its table is dropped.</summary>
    public ReplicaSet ReplicasOf(long partition)
    {
        // A partition's id combines its table's id and its number in that table.
        var cached = Find(StorageKeys.TableOf(partition));
        var number = StorageKeys.NumberOf(partition);
        if (cached is null || number >= cached.ReplicaSets.Length)
        {
            return _emptySet;
        }

        return cached.ReplicaSets[number] ??= cached.Layout.Partitions[number].ToReplicaSet(LocalDisk);
    }

    /// <summary>
    /// Adopts an encoded layout if it is newer than the cached one. An empty one only loads the layout from the disk.
    /// </summary>
    public void Learn(long table, ReadOnlySpan<byte> encoded)
    {
        lock (_gate)
        {
            LoadFromDiskIfUncached(table);

            // Most calls bring no newer layout, which needs no decoding. Versions start above 0.
            var cached = _layouts.GetValueOrDefault(table);
            if (!encoded.IsEmpty && TableLayout.VersionOf(encoded) > (cached?.Layout.Version ?? 0))
            {
                var received = TableLayout.Read(encoded);

                // When a client retries a write, this node asks the row's owners whether the earlier attempt has
                // reached them. That attempt may have gone to the former owners, so a "no" is no longer proof.
                local.Attempts.MarkEarlierAttemptsUnknown();
                _layouts[table] = new CachedLayout(received, encoded.ToArray());
                Interlocked.Increment(ref _changeCount);
            }
        }
    }

    /// <summary>
    /// Completes when a table's layout is on disk, so that this node never reports an older one, even after a crash.
    /// </summary>
    public async ValueTask PersistAsync(long table)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.FenceInMemory))
        {
            return;
        }
#endif
        if (Find(table) is { IsPersisted: false } cached)
        {
            // The write waits in a queue, and the callback supplies the layout that is newest when its turn comes.
            await local.Open().StoreLayoutAsync(table, () => _layouts.GetValueOrDefault(table, cached).Encoded);
            cached.IsPersisted = true;
        }
    }

    /// <summary>Clears the cache after this node's disk has got a new id, or has lost tables to a recovery.</summary>
    public void Reset()
    {
        lock (_gate)
        {
            _layouts.Clear();
            _readRevision = 0;
            Volatile.Write(ref _lastReadRowsVersion, NotRead);
            Interlocked.Increment(ref _changeCount);
        }
    }

    public void Prune(TableRouter tables)
    {
        foreach (var table in _layouts.Keys.Where(tables.IsGone))
        {
            _layouts.TryRemove(table, out _);
        }
    }

    /// <summary>
    /// Starts from the layout on this node's disk, so that an older one never replaces it. Called under the lock.
    /// </summary>
    private void LoadFromDiskIfUncached(long table)
    {
        if (!_layouts.ContainsKey(table) && local.Open().LayoutOf(table) is { } stored)
        {
            _layouts[table] = new CachedLayout(TableLayout.Read(stored), stored) { IsPersisted = true };
            Interlocked.Increment(ref _changeCount);
        }
    }

    private CachedLayout? Find(long table)
    {
        RefreshIfLogChanged();
        if (_layouts.TryGetValue(table, out var cached))
        {
            return cached;
        }

        // A new table becomes visible a moment before rows.Version rises, so the refresh above may have missed its
        // layout. Read the log's rows regardless, and then try the layout on this node's disk.
        ReadLog();
        Learn(table, encoded: default);
        return _layouts.GetValueOrDefault(table);
    }

    private void RefreshIfLogChanged()
    {
        if (Volatile.Read(ref _lastReadRowsVersion) != rows.Version)
        {
            ReadLog();
        }
    }

    /// <summary>Reads the settings, and adopts the layouts that were committed since the last read.</summary>
    private void ReadLog()
    {
        lock (_gate)
        {
            // The version is read first, so that a change during the read causes another one.
            var version = rows.Version;
            _settings = rows.ReadSettings();
            var changed = rows.ReadLayouts(after: _readRevision);

            foreach (var row in changed.Where(row => row.Table > DroppedTable))
            {
                Learn(row.Table, row.Value);
            }

            _readRevision = changed.Count == 0 ? _readRevision : changed.Max(row => row.Revision);
            Volatile.Write(ref _lastReadRowsVersion, version);
        }
    }

    private sealed class CachedLayout(TableLayout layout, byte[] encoded)
    {
        public TableLayout Layout => layout;

        public byte[] Encoded => encoded;

        /// <summary>The replica set of each partition, built on first use.</summary>
        public ReplicaSet?[] ReplicaSets { get; } = new ReplicaSet?[layout.Partitions.Length];

        /// <summary>The disks that own any partition, found on first use.</summary>
        public Disk[] Owners => field ??= [.. layout.Partitions.SelectMany(partition => partition.Owners).Distinct()];

        public bool IsPersisted { get; set; }
    }
}
