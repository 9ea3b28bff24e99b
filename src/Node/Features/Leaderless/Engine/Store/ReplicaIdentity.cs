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
/// <item>A run is one opening of the folder. Later runs have higher ids, unless the clock was set back.</item>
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
    private FolderRun[] _runs = [];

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
    public FolderMark Mark => new(Origin, _runs[^1].Id, records.LastRowWrite);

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
        var earlier = MemoryMarshal.Cast<byte, FolderRun>(files.FindMetadata(MetadataKeys.Runs)).ToArray();
        _runs = [.. earlier.TakeLast(MaxRuns - 1), new FolderRun(NewRunId(), files.LastIndex)];

        // All of this goes into one entry of the replica's log. A note is a change of metadata.
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Runs, MemoryMarshal.AsBytes(_runs.AsSpan()));
        if (files.FindMetadata(MetadataKeys.Origin) is not { } origin)
        {
            origin = NewOrigin();
            entry.Add(ReplicaChangeKind.Note, MetadataKeys.Origin, origin);
            entry.Add(ReplicaChangeKind.Note, MetadataKeys.NeverMetPeer, [1]);
        }

        // A new folder lacks this too, but so may one that has an origin.
        if (files.FindMetadata(MetadataKeys.FirstRun) is not { } firstRunId)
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
            Renew(firstRunId: _runs[^1].Id);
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
                Renew(firstRunId: Math.Max(NewRunId(), Math.Max(mark.Run, _runs[^1].Id)));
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
        var at = Array.FindIndex(_runs, run => run.Id == runId);
        if (at < 0)
        {
            // The run is unknown: either too old for the list, or erased by a rollback. Say the oldest listed run was
            // opened at 100. An older run wrote up to 100 at most, so only the mark of an erased run can exceed 100.
            return _runs[0].OpenedAt;
        }

        var isCurrentRun = at == _runs.Length - 1;
        return isCurrentRun ? records.LastRowWrite : _runs[at + 1].OpenedAt;
    }

    private byte[] NewOrigin() => BitConverter.GetBytes(environment.NextId());

    /// <summary>The time in milliseconds, followed by random bits, so that later runs have higher ids.</summary>
    private ulong NewRunId()
    {
        var nowMs = environment.Clock.GetUtcNow().ToUnixTimeMilliseconds();
        return (ulong)((nowMs << RandomBitsOfRunId) | environment.Random.NextInt64(1 << RandomBitsOfRunId));
    }

    /// <summary>
    /// Turns the replica into a new disk, in one log entry: it gets new origins, and all its tables become incomplete.
    /// </summary>
    private void Renew(ulong firstRunId)
    {
        var origin = NewOrigin();
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Origin, origin);
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.FirstRun, BitConverter.GetBytes(firstRunId));
        foreach (var table in records.Tables.States.Keys)
        {
            RenewPartitionOrigins(table, entry);
        }

        records.StoreWithTablesIncomplete(entry);
        Volatile.Write(ref _firstRunId, firstRunId);
        Origin = BitConverter.ToUInt64(origin);
    }

    /// <summary>One time that the folder was opened, with the last entry that its log had then.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FolderRun(ulong Id, long OpenedAt);
}
