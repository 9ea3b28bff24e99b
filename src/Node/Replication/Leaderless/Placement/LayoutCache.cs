using System.Collections.Concurrent;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// A placed table is split into partitions, and its layout says which disks own each. This caches the newest layout of
/// each such table, from this node's Raft log, its disk and the responses of other replicas. Each frame (batch) of
/// requests for such a table also asks the receiver for a newer layout. So a node whose log is behind learns of a move
/// from the first replica that knows of it, and requests need no leader. Thread-safe.
/// </summary>
/// <param name="node">This node's name.</param>
/// <param name="rows">The layouts and settings in this node's Raft log.</param>
/// <param name="local">Opens this node's replica, whose disk stores layouts too.</param>
internal sealed class LayoutCache(string node, PlacementRows rows, LocalReplicaManager local)
{
    /// <summary>The value of <see cref="_rowsVersion"/> that makes the next call read the log.</summary>
    private const long NotRead = -1;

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
    private long _rowsVersion = NotRead;

    /// <summary>The value of <see cref="Version"/>, which counts the changes of this cache, not of the log.</summary>
    private long _version;

    /// <summary>The revision of the newest layout that was read from the log. Older ones are not read again.</summary>
    private long _readRevision;

    /// <summary>Rises after the cache has adopted a layout, or was cleared.</summary>
    public long Version => Volatile.Read(ref _version);

    /// <summary>The placement rows in the state machine.</summary>
    public PlacementRows Rows => rows;

    /// <summary>This node's disk. Its id is the replica's origin, which changes if it may have lost rows.</summary>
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
    /// Builds the request that makes another replica store this node's layout and finish its pending writes. This is
    /// called a fence. Afterwards the replica reports this layout with every response, so a node that still writes
    /// under an older layout learns of the new owners, and repeats its write with them.
    /// </summary>
    public ReplicaRequest FenceRequest(long table) =>
        new(
            ReplicaRequestKind.Fence,
            // The storage key only names the table, so its first partition and an empty row key will do.
            StorageKeys.Of(StorageKeys.Partition(table, number: 0), []),
            Argument: 0,
            Record: Find(table)?.Encoded
        );

    /// <summary>
    /// Adopts an encoded layout if it is newer than the cached one. An empty one only loads the layout from the disk.
    /// </summary>
    public void Learn(long table, ReadOnlySpan<byte> encoded)
    {
        lock (_gate)
        {
            // Start from the layout on this node's disk, so that an older one never replaces it.
            if (!_layouts.ContainsKey(table) && local.Open().LayoutOf(table) is { } stored)
            {
                _layouts[table] = new CachedLayout(TableLayout.Read(stored), stored) { IsPersisted = true };
                Interlocked.Increment(ref _version);
            }

            // Most calls bring no newer layout, which needs no decoding. Versions start above 0.
            var cached = _layouts.GetValueOrDefault(table);
            if (!encoded.IsEmpty && TableLayout.VersionOf(encoded) > (cached?.Layout.Version ?? 0))
            {
                var received = TableLayout.Read(encoded);

                // A retried write asks the row's owners whether its earlier attempt has reached them (AttemptLog). That
                // attempt may have gone to the former owners, so this node can no longer rule it out.
                local.Attempts.MarkEarlierAttemptsUnknown();
                _layouts[table] = new CachedLayout(received, encoded.ToArray());
                Interlocked.Increment(ref _version);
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
            Volatile.Write(ref _rowsVersion, NotRead);
            Interlocked.Increment(ref _version);
        }
    }

    /// <summary>Forgets the layouts of dropped tables.</summary>
    public void Prune(TableRouter tables)
    {
        foreach (var table in _layouts.Keys.Where(tables.IsGone))
        {
            _layouts.TryRemove(table, out _);
        }
    }

    /// <summary>
    /// Appends a layout request for each placed table in a frame that <c>ReplicaQueue</c> is about to send. The
    /// receiver calls <see cref="Respond"/> after the frame's writes are on disk, so the sender learns of any move that
    /// started before its write was stored. The queue then passes the responses to <see cref="ReceiveLayouts"/>.
    /// </summary>
    public void AddLayoutRequests(List<ReplicaRequest> requests)
    {
        HashSet<long>? tables = null;
        var originalCount = requests.Count;
        for (var at = 0; at < originalCount; at++)
        {
            var partition = StorageKeys.PartitionOf(requests[at].StorageKey);
            if (!StorageKeys.IsPlaced(partition))
            {
                continue;
            }

            var table = StorageKeys.TableOf(partition);
            tables ??= [];
            if (tables.Add(table))
            {
                var cachedVersion = (ulong)(Of(table)?.Version ?? 0);
                requests.Add(
                    ReplicaRequest.ForTable(ReplicaRequestKind.Layout, partition) with
                    {
                        Argument = cachedVersion,
                    }
                );
            }
        }
    }

    /// <summary>Serves a layout request: <c>disk:u64, [the layout, if it is newer]</c>.</summary>
    public ReplicaResponse Respond(in ReplicaRequest request)
    {
        var cached = Find(StorageKeys.TableOf(request.StorageKey));
        // The argument is the version of the layout that the sender has; 0 for none.
        var newer = cached?.Layout.Version > (long)request.Argument ? cached.Encoded : [];
#if CHAOS
        newer = StateMachine.Mutant.Is(StateMachine.PlacementMutants.IgnoreNewerStep) ? [] : newer;
#endif
        return ReplicaResponse.WithRecord((byte[])[.. BitConverter.GetBytes(LocalDisk.Id), .. newer]);
    }

    /// <summary>
    /// Processes the responses to the added layout requests, and tags the other responses with the disk that sent them.
    /// A quorum counts a response only if that is the disk which the layout names.
    /// </summary>
    /// <param name="requests">All requests of the frame.</param>
    /// <param name="first">The index of the first added request.</param>
    public void ReceiveLayouts(List<ReplicaRequest> requests, ReplicaResponse[] responses, int first)
    {
        var hasLayoutRequests = first != requests.Count;
        if (!hasLayoutRequests)
        {
            return;
        }

        for (var at = first; at < requests.Count; at++)
        {
            // Each response has the disk's id, and a layout only if that is newer than this node's.
            if (responses[at].Record.Length > sizeof(ulong))
            {
                Learn(StorageKeys.TableOf(requests[at].StorageKey), responses[at].Record.Span[sizeof(ulong)..]);
            }
        }

        // One node has sent all responses of the frame, so any of these has its disk id.
        var disk = BitConverter.ToUInt64(responses[first].Record.Span);
        for (var at = 0; at < first; at++)
        {
            responses[at] = responses[at] with { Disk = disk };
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
        if (Volatile.Read(ref _rowsVersion) != rows.Version)
        {
            ReadLog();
        }
    }

    private void ReadLog()
    {
        lock (_gate)
        {
            // The version is read first, so that a change during the read causes another one.
            var version = rows.Version;
            _settings = rows.ReadSettings();
            var changed = rows.ReadLayouts(after: _readRevision);

            // The table 0 marks the layout of a dropped table.
            foreach (var row in changed.Where(row => row.Table > 0))
            {
                Learn(row.Table, row.Value);
            }

            _readRevision = changed.Count == 0 ? _readRevision : changed.Max(row => row.Revision);
            Volatile.Write(ref _rowsVersion, version);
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
