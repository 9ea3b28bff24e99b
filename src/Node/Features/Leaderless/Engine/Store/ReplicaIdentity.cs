using System.Runtime.InteropServices;
using System.Text;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Keeps the ids of this node's replica, and detects that its folder was replaced by an older copy (rolled back), as by
/// a disk snapshot. Unnoticed, such a folder would count for reads although it lacks writes that it acknowledged.
/// </summary>
/// <remarks>
/// <list type="bullet">
/// <item>A disk is one lifetime of the replica, with the random id <see cref="Origin"/>. A replica that may have lost
/// rows continues as a new disk (<c>Renew</c>), so that other nodes no longer count on what the old one had.</item>
/// <item>A run is one opening of the folder. Later runs have higher ids, also after the clock was set back: a folder
/// that hears of a higher run of its node begins a new one above it.</item>
/// <item>A mark says how far the replica has written: its disk, its run, and a position in its log. Other nodes
/// remember the mark, and send it back. <c>FolderGuard</c> then calls <see cref="IsBehindMark"/>.</item>
/// </list>
/// A position alone would not reveal a rollback. For example, run 1 writes up to 500, and the folder is then rolled
/// back to 400. Run 2 opens at 400, and soon passes 500 with other writes. The mark (run 1, 500) still reveals the
/// loss, because in this folder run 1 ended at 400.
/// </remarks>
internal sealed partial class ReplicaIdentity(
    ReplicaFiles files,
    ReplicaRecords records,
    ReplicaWriter writer,
    ReplicaEnvironment environment
)
{
    /// <summary>How many of the most recent runs the folder remembers.</summary>
    private const int MaxRuns = 32;

    private const int RandomBitsOfRunId = 20;

    /// <summary>The most recent runs, oldest first. The last is the current one.</summary>
    private volatile FolderRun[] _runs = [];

    /// <summary>
    /// The run id at which this disk came into use. A run with a higher id is of this disk or a later one.
    /// </summary>
    private ulong _firstRunId;

    /// <summary>
    /// This replica's random id. It identifies the disk, and is also the writer id (origin) of the row versions that
    /// this node writes. A version replaces all earlier ones with the same origin. A replica that has lost rows would
    /// so replace versions that it has never seen, which is why it gets a new id.
    /// </summary>
    public ulong Origin
    {
        // A thread that sees a new origin must also see its first run, or it would report another rollback.
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <summary>How far this replica has written. All of that is on disk.</summary>
    public FolderMark Mark
    {
        get
        {
            // In this order, a run is never reported with a position beyond its end.
            var position = records.LastRowWrite;
            return new(Origin, _runs[^1].Id, position);
        }
    }

    /// <summary>The other node whose folder this was until it was opened; null if it was not another's.</summary>
    public string? CopiedFrom { get; private set; }

    /// <summary>
    /// Whether it has had no contact with another replica since it was created, so that all its rows are its own
    /// writes. Such a folder is new, and <see cref="Gossip"/> must not mistake it for one that has missed deletes.
    /// </summary>
    public bool HasNeverMetPeer { get; private set; }

    /// <summary>
    /// Starts a run, when the folder is opened. A new replica also gets a fresh id, because this node's earlier disks
    /// may have written rows that it does not have.
    /// </summary>
    public void StartRun()
    {
        _runs = MemoryMarshal.Cast<byte, FolderRun>(files.FindMetadata(MetadataKeys.Runs)).ToArray();
        var firstRunId = files.FindMetadata(MetadataKeys.FirstRun);

        // All of this goes into one entry of the replica's log. A note is a change of metadata.
        var entry = new ReplicaEntry();
        _runs = WithNewRun(above: firstRunId is null ? 0 : BitConverter.ToUInt64(firstRunId), entry);
        if (files.FindMetadata(MetadataKeys.Origin) is not { } origin)
        {
            origin = NewOrigin();
            entry.Add(ReplicaChangeKind.Note, MetadataKeys.Origin, origin);
            entry.Add(ReplicaChangeKind.Note, MetadataKeys.NeverMetPeer, [1]);
        }

        // A new folder lacks this too, but so may one that has an origin.
        if (firstRunId is null)
        {
            firstRunId = BitConverter.GetBytes(_runs[^1].Id);
            entry.Add(ReplicaChangeKind.Note, MetadataKeys.FirstRun, firstRunId);
        }

        files.AppendAndApply(entry);
        _firstRunId = BitConverter.ToUInt64(firstRunId);
        Origin = BitConverter.ToUInt64(origin);
        HasNeverMetPeer = files.FindMetadata(MetadataKeys.NeverMetPeer) is [1];
    }

#if CHAOS
    /// <summary>A deliberate bug for the chaos tests: a replica that has lost its rows keeps its id.</summary>
    public void DeriveOriginFrom(string dataFolder) =>
        Origin = ReplicaRecord.HashOf(Encoding.UTF8.GetBytes(dataFolder));
#endif

    /// <summary>
    /// Stores the node's name in the folder. If it had another node's name, the folder is a copy, and continues as a
    /// new disk. Two replicas with one origin would otherwise take each other's writes for their own.
    /// </summary>
    public void Claim(string node)
    {
        var owner = files.FindMetadata(MetadataKeys.Node) is { } name ? Encoding.UTF8.GetString(name) : null;
        if (owner == node)
        {
            return;
        }

        if (owner is not null)
        {
            Renew(new ReplicaEntry(), _runs);
            CopiedFrom = owner;
        }

        files.StoreMetadata(MetadataKeys.Node, Encoding.UTF8.GetBytes(node));
    }

    /// <summary>
    /// Whether the folder lacks writes from before a mark that this node once reported, and so was rolled back.
    /// </summary>
    public bool IsBehindMark(FolderMark mark)
    {
        if (mark.Disk != Origin)
        {
            // The mark is of another disk of this node. If that disk came before this one, it was replaced, which is
            // normal. If it came after this one, an old folder has been put back, and lacks whatever that disk wrote.
            var hasOtherDiskWritten = mark.Position > 0;
            return hasOtherDiskWritten && IsAfterThisDiskBegan(mark.Run);
        }

        return mark.Position > EndOfRun(mark.Run);
    }

    /// <summary>Ends <see cref="HasNeverMetPeer"/>, on the disk.</summary>
    public Task RecordPeerMetAsync() =>
        writer.RunAsync(() =>
        {
            files.StoreMetadata(MetadataKeys.NeverMetPeer, [0]);
            HasNeverMetPeer = false;
        });

    /// <summary>
    /// Continues after a rollback as a new disk that has the old one's rows. It counts for no read until it is
    /// refilled, and gets a new <see cref="Origin"/>.
    /// </summary>
    /// <param name="mark">The mark that it lacks. Nothing happens if it was already renewed for that.</param>
    /// <returns>Whether this call has renewed it.</returns>
    public async Task<bool> RenewAsync(FolderMark mark)
    {
        var isRenewed = false;
        await writer.RunAsync(RenewIfStillBehind);
        return isRenewed;

        void RenewIfStillBehind()
        {
            isRenewed = IsBehindMark(mark);
            if (isRenewed)
            {
                // The new disk must not seem older than any run of the old one, even if the clock went back. Otherwise
                // IsBehindMark would take the old disk's marks for another rollback.
                var entry = new ReplicaEntry();
                Renew(entry, WithNewRun(above: mark.Run, entry));
            }
        }
    }

    /// <summary>
    /// Begins a run above that of a mark of another disk of this node, unless the current one is. If that disk's folder
    /// is put back later, this disk's marks must look newer to it, whatever the clock said.
    /// </summary>
    public Task OvertakeAsync(FolderMark mark)
    {
        return IsOvertaken() ? writer.RunAsync(BeginRun) : Task.CompletedTask;

        bool IsOvertaken() => mark.Disk != Origin && mark.Run > _runs[^1].Id;

        void BeginRun()
        {
            if (IsOvertaken())
            {
                var entry = new ReplicaEntry();
                var runs = WithNewRun(above: mark.Run, entry);
                files.AppendAndApply(entry);
                _runs = runs;
            }
        }
    }

    private bool IsAfterThisDiskBegan(ulong runId) => runId > Volatile.Read(ref _firstRunId);

    /// <summary>
    /// The position at which a run ended in this folder's log: where the next run was opened, or the last write for the
    /// current run.
    /// </summary>
    private long EndOfRun(ulong runId)
    {
        var runs = _runs;
        var at = Array.FindIndex(runs, run => run.Id == runId);
        if (at < 0)
        {
            // The run is unknown: either too old for the list, or erased by a rollback. Say the oldest listed run was
            // opened at 100. An older run wrote up to 100 at most, so only the mark of an erased run can exceed 100.
            return runs[0].OpenedAt;
        }

        var isCurrentRun = at == runs.Length - 1;
        return isCurrentRun ? records.LastRowWrite : runs[at + 1].OpenedAt;
    }

    private byte[] NewOrigin() => BitConverter.GetBytes(environment.NextId());

    /// <summary>
    /// The runs with one more, which <paramref name="entry"/> stores. Its id is the time in milliseconds, followed by
    /// random bits. It is higher than those of the earlier runs and <paramref name="above"/>.
    /// </summary>
    private FolderRun[] WithNewRun(ulong above, ReplicaEntry entry)
    {
        var highest = Math.Max(above, _runs.LastOrDefault().Id);
        var nowMs = (ulong)environment.Clock.GetUtcNow().ToUnixTimeMilliseconds();
        var ms = Math.Max(nowMs, (highest >> RandomBitsOfRunId) + 1);
        var id = (ms << RandomBitsOfRunId) | (ulong)environment.Random.NextInt64(1 << RandomBitsOfRunId);
        FolderRun[] runs = [.. _runs.TakeLast(MaxRuns - 1), new FolderRun(id, files.LastIndex)];
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Runs, MemoryMarshal.AsBytes(runs.AsSpan()));
        return runs;
    }

    /// <summary>
    /// Turns the replica into a new disk, in one log entry: it gets new origins, and all its tables become incomplete.
    /// </summary>
    /// <param name="runs">The runs from then on. The disk begins with the last one.</param>
    private void Renew(ReplicaEntry entry, FolderRun[] runs)
    {
        var (origin, firstRunId) = (NewOrigin(), runs[^1].Id);
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Origin, origin);
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.FirstRun, BitConverter.GetBytes(firstRunId));
        foreach (var table in records.Tables.States.Keys)
        {
            RenewPartitionOrigins(table, entry);
        }

        records.StoreWithTablesIncomplete(entry);
        Volatile.Write(ref _firstRunId, firstRunId);
        _runs = runs;
        Origin = BitConverter.ToUInt64(origin);
    }

    /// <summary>One time that the folder was opened, with the last entry that its log had then.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FolderRun(ulong Id, long OpenedAt);
}
