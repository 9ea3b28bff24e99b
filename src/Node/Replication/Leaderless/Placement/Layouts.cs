using System.Collections.Concurrent;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Caches the newest layout of each placed table (which disks own which partitions), from this node's Raft log, its
/// disk and the responses of other replicas. A node whose log is behind learns of a move from the first replica that
/// knows of it, so requests need no leader. Thread-safe.
/// </summary>
internal sealed class Layouts(string node, PlacementRows rows, OwnCopy own)
{
    private static readonly HolderSet _nobody = new(0, [], -1, 0) { Disks = [] };

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<long, Known> _known = new();
    private volatile PlacementSettings _settings = PlacementSettings.None;
    private long _version = -1;

    /// <summary>The placement rows in the state machine.</summary>
    public PlacementRows Rows => rows;

    /// <summary>This node's disk.</summary>
    public Disk Own => new(node, own.Open().Origin);

    /// <summary>The settings, as this node has applied them.</summary>
    public PlacementSettings Settings
    {
        get
        {
            FollowLog();
            return _settings;
        }
    }

    /// <summary>The layout of a table, by the revision that created it; null when this node knows none.</summary>
    public TableLayout? Of(long table) => Find(table)?.Layout;

    /// <summary>The replica set of a placed partition; empty when its table is dropped.</summary>
    public HolderSet HoldersOf(long partition) =>
        Find(CopyKey.TableOf(partition)) is { } known && CopyKey.NumberOf(partition) is var at && at < known.Sets.Length
            ? known.Sets[at] ??= known.Layout.Partitions[at].SeenBy(Own)
            : _nobody;

    /// <summary>
    /// Builds the request that makes another replica store this node's layout and finish its pending writes.
    /// </summary>
    public CopyRequest Fence(long table) =>
        new(CopyQuestion.Fence, CopyKey.Of(CopyKey.Partition(table, 0), []), 0, Find(table)?.Encoded);

    /// <summary>Adopts a layout if it is newer.</summary>
    public void Learn(long table, ReadOnlySpan<byte> encoded)
    {
        lock (_gate)
        {
            if (!_known.ContainsKey(table) && own.Open().LayoutOf(table) is { } stored)
            {
                _known[table] = new Known(TableLayout.Read(stored), stored) { IsKept = true };
            }

            var known = _known.GetValueOrDefault(table);
            if (!encoded.IsEmpty && !encoded.SequenceEqual(known?.Encoded)
                && TableLayout.Read(encoded) is var told && told.Version > (known?.Layout.Version ?? 0))
            {
                own.Attempts.MoveHorizon();
                _known[table] = new Known(told, encoded.ToArray());
            }
        }
    }

    /// <summary>Completes when a table's layout is on disk, so that this node never reports an older one.</summary>
    public async ValueTask KeepAsync(long table)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.FenceInMemory))
        {
            return;
        }
#endif
        if (Find(table) is { IsKept: false } known)
        {
            await own.Open().NoteLayoutAsync(table, () => _known.GetValueOrDefault(table, known).Encoded)
                .ConfigureAwait(false);
            known.IsKept = true;
        }
    }

    /// <summary>Clears the cache, because this node's disk has another id or other tables.</summary>
    public void Reset()
    {
        lock (_gate)
        {
            _known.Clear();
            Volatile.Write(ref _version, -1);
        }
    }

    /// <summary>Forgets the layouts of dropped tables.</summary>
    public void Prune(TableRouter tables)
    {
        foreach (var table in _known.Keys.Where(tables.IsGone))
        {
            _known.TryRemove(table, out _);
        }
    }

    /// <summary>Adds a layout request for each placed table that a frame's requests refer to.</summary>
    public void AddQuestions(List<CopyRequest> requests)
    {
        HashSet<long>? tables = null;
        for (var (at, count) = (0, requests.Count); at < count; at++)
        {
            var partition = CopyKey.PartitionOf(requests[at].Place);
            if (CopyKey.IsPlaced(partition) && CopyKey.TableOf(partition) is var table && (tables ??= []).Add(table))
            {
                var known = (ulong)(Of(table)?.Version ?? 0);
                requests.Add(CopyRequest.About(CopyQuestion.Layout, partition) with { Known = known });
            }
        }
    }

    /// <summary>Serves a layout request: <c>disk:u64, [the layout, if it is newer]</c>.</summary>
    public CopyAnswer Answer(in CopyRequest request)
    {
        var known = Find(CopyKey.TableOf(request.Place));
        var newer = known?.Layout.Version > (long)request.Known ? known.Encoded : [];
#if CHAOS
        newer = StateMachine.Mutant.Is(StateMachine.PlacementMutants.IgnoreNewerStep) ? [] : newer;
#endif
        return CopyAnswer.Tell((byte[])[.. BitConverter.GetBytes(Own.Id), .. newer]);
    }

    /// <summary>
    /// Processes the responses to the added layout requests, and tags the other responses with the disk that sent them.
    /// </summary>
    /// <param name="requests">All requests of the frame.</param>
    /// <param name="answers">Their responses.</param>
    /// <param name="first">The index of the first added request.</param>
    public void Hear(List<CopyRequest> requests, CopyAnswer[] answers, int first)
    {
        if (first == requests.Count)
        {
            return;
        }

        for (var at = first; at < requests.Count; at++)
        {
            if (answers[at].Record.Length > sizeof(ulong))
            {
                Learn(CopyKey.TableOf(requests[at].Place), answers[at].Record.Span[sizeof(ulong)..]);
            }
        }

        var disk = BitConverter.ToUInt64(answers[first].Record.Span);
        for (var at = 0; at < first; at++)
        {
            answers[at] = answers[at] with { Disk = disk };
        }
    }

    private Known? Find(long table)
    {
        FollowLog();
        if (_known.TryGetValue(table, out var known))
        {
            return known;
        }

        // The store exposes a new table a moment before it raises its version.
        ReadLog();
        Learn(table, default);
        return _known.GetValueOrDefault(table);
    }

    private void FollowLog()
    {
        if (Volatile.Read(ref _version) != rows.Version)
        {
            ReadLog();
        }
    }

    private void ReadLog()
    {
        lock (_gate)
        {
            var version = rows.Version;
            _settings = rows.ReadSettings();
            foreach (var row in rows.ReadLayouts().Where(row => row.Table > 0))
            {
                Learn(row.Table, row.Value);
            }

            Volatile.Write(ref _version, version);
        }
    }

    private sealed class Known(TableLayout layout, byte[] encoded)
    {
        public TableLayout Layout => layout;

        public byte[] Encoded => encoded;

        public HolderSet?[] Sets { get; } = new HolderSet?[layout.Partitions.Length];

        public bool IsKept { get; set; }
    }
}
