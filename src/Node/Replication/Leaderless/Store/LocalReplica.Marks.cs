using System.Runtime.InteropServices;
using System.Text;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class is this node's replica of the tables without a leader: a log (<c>_log</c>) and a RocksDB store
/// (<c>_store</c>), which one writer thread changes. This part keeps the metadata that detects a rollback of its
/// folder, and the list of dropped tables. Each opening of the folder is a run. A mark says how far the replica has
/// written: its disk (named by <see cref="Origin"/>, the replica's random id), its run, and a position in its log.
/// Other nodes remember the mark, and send it back to be checked.
/// <para>A position alone would not do. For example, run 1 writes up to 500, and the folder is then rolled back to 400.
/// Run 2 opens at 400, and soon passes 500 with other writes. The mark (run 1, 500) still reveals the loss, because in
/// this folder run 1 ended at 400.</para>
/// </content>
internal sealed partial class LocalReplica
{
    // How many of the most recent runs, and of the most recently dropped tables, the folder remembers.
    private const int MaxRuns = 32;
    private const int MaxDrops = 64;

    private const int RandomBitsOfRunId = 20;

    // The keys of metadata that is stored beside the rows, which the log calls notes. They must not change.
    private static readonly byte[] _runsKey = "runs"u8.ToArray();
    private static readonly byte[] _firstRunKey = "born"u8.ToArray();
    private static readonly byte[] _marksKey = "marks"u8.ToArray();
    private static readonly byte[] _nodeKey = "node"u8.ToArray();
    private static readonly byte[] _droppedKey = "dropped"u8.ToArray();

    /// <summary>Its value is one byte: 1 while <see cref="HasNeverMetPeer"/> is true, and then 0.</summary>
    private static readonly byte[] _neverMetPeerKey = "unheard"u8.ToArray();

    /// <summary>The most recent runs, oldest first. The last is the current one.</summary>
    private FolderRun[] _runs = [];

    /// <summary>The last log entry that changed rows in this run; 0 for none.</summary>
    private long _lastRowWrite;

    /// <summary>
    /// When this disk came into use, as a run id. The runs of this node's earlier disks have no higher id.
    /// </summary>
    private ulong _firstRunId;

    /// <summary>How far this replica has written. All of that is on disk.</summary>
    public FolderMark Mark => new(Origin, _runs[^1].Id, Volatile.Read(ref _lastRowWrite));

    /// <summary>The other node whose folder this was until it was opened; null if it was not another's.</summary>
    public string? CopiedFrom { get; private set; }

    /// <summary>The other members' marks, as <see cref="StorePeerMarksAsync"/> stored them.</summary>
    public byte[] StoredPeerMarks => _store.FindMetadata(_marksKey) ?? [];

    /// <summary>
    /// Whether it has had no contact with another replica since it was created, so that all its rows are its own
    /// writes. Such a folder is new, and <see cref="Gossip"/> must not mistake it for one that has missed deletes.
    /// </summary>
    public bool HasNeverMetPeer { get; private set; }

    /// <summary>
    /// The ids of the most recent tables whose requests it has rejected because they were dropped. They are stored,
    /// because after a crash the Raft log may not show a drop until there is a leader.
    /// </summary>
    public long[] DroppedTables => MemoryMarshal.Cast<byte, long>(_store.FindMetadata(_droppedKey)).ToArray();

    /// <summary>
    /// Whether the folder lacks writes from before a mark that this node once reported, and so was rolled back.
    /// </summary>
    public bool IsBehindMark(FolderMark mark)
    {
        if (mark.Disk != Origin)
        {
            // The mark is of another disk of this node. That is normal if this disk has replaced it. But if that disk
            // is the newer one, an old folder has been put back, and the rows that the newer one wrote are missing.
            var hasOtherDiskWritten = mark.Position > 0;
            return hasOtherDiskWritten && IsAfterThisDiskBegan(mark.Run);
        }

        return mark.Position > EndOfRun(mark.Run);
    }

    private bool IsAfterThisDiskBegan(ulong runId) => runId > Volatile.Read(ref _firstRunId);

    /// <summary>
    /// The position at which a run ended in this folder's log: where the next run was opened, or the last write for the
    /// current run.
    /// </summary>
    /// <remarks>
    /// For a run that is not listed, it is where the oldest listed one was opened, say at 100. There are two such
    /// cases. A run that is merely too old for the list wrote up to 100 at most, so its mark passes. A run that a
    /// rollback has erased wrote beyond 100, so its mark reveals the rollback.
    /// </remarks>
    private long EndOfRun(ulong runId)
    {
        // For an unknown run, FindIndex gives -1, so the next one is the oldest.
        var next = Array.FindIndex(_runs, run => run.Id == runId) + 1;
        return next < _runs.Length ? _runs[next].OpenedAt : Volatile.Read(ref _lastRowWrite);
    }

    /// <summary>Replaces <see cref="StoredPeerMarks"/>, on the disk.</summary>
    public Task StorePeerMarksAsync(byte[] marks) => RunOnWriterAsync(() => StoreMetadata(_marksKey, marks));

    /// <summary>Ends <see cref="HasNeverMetPeer"/>, on the disk.</summary>
    public Task RecordPeerMetAsync() =>
        RunOnWriterAsync(() =>
        {
            StoreMetadata(_neverMetPeerKey, [0]);
            HasNeverMetPeer = false;
        });

    /// <summary>Adds a table to <see cref="DroppedTables"/>, on the disk.</summary>
    public Task RecordDropAsync(long table) =>
        DroppedTables.Contains(table)
            ? Task.CompletedTask
            : RunOnWriterAsync(() => StoreDropped([.. DroppedTables.Union([table]).TakeLast(MaxDrops)]));

    /// <summary>Empties <see cref="DroppedTables"/>, on the disk.</summary>
    public Task ForgetDropsAsync() => RunOnWriterAsync(() => StoreDropped([]));

    /// <summary>
    /// Continues after a rollback as a new disk that has the old one's rows. It counts for no read until it is
    /// refilled, and gets new writer ids (origins), so that no stamp claims to have seen the lost writes.
    /// </summary>
    /// <param name="mark">The mark that it lacks. Nothing happens if it was already renewed for that.</param>
    /// <returns>Whether this call has renewed it.</returns>
    public async Task<bool> RenewAsync(FolderMark mark)
    {
        var isRenewed = false;
        await RunOnWriterAsync(RenewIfStillBehind);
        return isRenewed;

        void RenewIfStillBehind()
        {
            isRenewed = IsBehindMark(mark);
            if (isRenewed)
            {
                // The new disk must not seem older than any run of the old one, even if the clock went back. Otherwise
                // IsBehindMark would take the old disk's marks for another rollback.
                Renew(firstRunId: Math.Max(NewRunId(), Math.Max(mark.Run, _runs[^1].Id)));
            }
        }
    }

    /// <summary>A new random id for a disk or a writer, in 8 bytes.</summary>
    private byte[] NewOrigin() => BitConverter.GetBytes(_environment.NextId());

    /// <summary>The time in milliseconds, followed by random bits, so that later runs have higher ids.</summary>
    private ulong NewRunId()
    {
        var nowMs = _environment.Clock.GetUtcNow().ToUnixTimeMilliseconds();
        return (ulong)((nowMs << RandomBitsOfRunId) | _environment.Random.NextInt64(1 << RandomBitsOfRunId));
    }

    private void StoreDropped(long[] tables) =>
        StoreMetadata(_droppedKey, MemoryMarshal.AsBytes(tables.AsSpan()).ToArray());

    /// <summary>
    /// Turns the replica into a new disk, in one log entry: it gets new origins, and all its tables become incomplete.
    /// </summary>
    private void Renew(ulong firstRunId)
    {
        var origin = NewOrigin();
        var tables = _tables.States.Keys.Aggregate(_tables, (all, table) => all.With(table, Completeness.Incomplete));
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, _originKey, origin);
        entry.Add(ReplicaChangeKind.Note, _firstRunKey, BitConverter.GetBytes(firstRunId));
        entry.Add(ReplicaChangeKind.Note, _tablesKey, tables.Encode());
        foreach (var table in tables.States.Keys)
        {
            RenewPartitionOrigins(table, entry);
        }

        AppendAndApply(entry);
        _tables = tables;
        Volatile.Write(ref _firstRunId, firstRunId);
        Origin = BitConverter.ToUInt64(origin);
    }

    /// <summary>
    /// Adds new origins for a table's partitions to the entry. A partition usually stamps its writes with the replica's
    /// origin, which the caller replaces. But one from which hinted rows were removed has an origin of its own, which
    /// must be replaced too. Only such a partition has metadata: <c>origin:u64, generation:i64</c>.
    /// </summary>
    private void RenewPartitionOrigins(long table, ReplicaEntry entry)
    {
        // A table without a layout is a single partition with the table's id. For a placed one, try every number.
        var partitions = LayoutOf(table) is null
            ? [table]
            : Enumerable.Range(0, StorageKeys.MaxPartitions).Select(number => StorageKeys.Partition(table, number));
        foreach (var name in partitions.Select(StorageKeys.MetadataKeyOf))
        {
            if (_store.FindMetadata(name) is { } metadata)
            {
                // The generation stays as it is.
                entry.Add(ReplicaChangeKind.Note, name, [.. NewOrigin(), .. metadata.AsSpan(sizeof(ulong))]);
            }
        }
    }

    /// <summary>
    /// Starts a run, when the folder is opened. A new replica also gets a fresh id, because this node's earlier disks
    /// may have written rows that it does not have.
    /// </summary>
    private void StartRun()
    {
        _tables = StoredTables.Read(_store.FindMetadata(_tablesKey));
        var earlier = MemoryMarshal.Cast<byte, FolderRun>(_store.FindMetadata(_runsKey)).ToArray();
        _runs = [.. earlier.TakeLast(MaxRuns - 1), new FolderRun(NewRunId(), _log.LastIndex)];
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, _runsKey, MemoryMarshal.AsBytes(_runs.AsSpan()));
        if (_store.FindMetadata(_originKey) is not { } origin)
        {
            origin = NewOrigin();
            entry.Add(ReplicaChangeKind.Note, _originKey, origin);
            entry.Add(ReplicaChangeKind.Note, _neverMetPeerKey, [1]);
        }

        // A new folder lacks this too, and so does one that an older release has created.
        if (_store.FindMetadata(_firstRunKey) is not { } firstRunId)
        {
            firstRunId = BitConverter.GetBytes(_runs[^1].Id);
            entry.Add(ReplicaChangeKind.Note, _firstRunKey, firstRunId);
        }

        AppendAndApply(entry);
        _firstRunId = BitConverter.ToUInt64(firstRunId);
        Origin = BitConverter.ToUInt64(origin);
        HasNeverMetPeer = _store.FindMetadata(_neverMetPeerKey) is [1];
    }

    /// <summary>
    /// Makes the folder a node's own. A copy of another node's continues as a new disk, because two replicas with one
    /// origin would take each other's writes for their own.
    /// </summary>
    private void Claim(string node)
    {
        var owner = _store.FindMetadata(_nodeKey) is { } name ? Encoding.UTF8.GetString(name) : null;
        if (owner == node)
        {
            return;
        }

        if (owner is not null)
        {
            Renew(firstRunId: _runs[^1].Id);
            CopiedFrom = owner;
        }

        StoreMetadata(_nodeKey, Encoding.UTF8.GetBytes(node));
    }

    /// <summary>One time that the folder was opened, with the last entry that its log had then.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FolderRun(ulong Id, long OpenedAt);
}
