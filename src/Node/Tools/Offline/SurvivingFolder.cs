using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Tools.LogTool;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A folder of rows whose position can be read.</summary>
/// <param name="IsAside">Whether its node has stopped using it.</param>
internal sealed record SurvivingStore(string Folder, AppliedPosition Position, bool IsSound, bool IsAside);

/// <summary>
/// The state of a data folder that survived a lost quorum, as found by reading all of it. <see cref="Recovery"/>
/// compares these to choose the folder to continue from.
/// </summary>
internal sealed record SurvivingFolder(string Path)
{
    /// <summary>Whether only its rows are left, so that <see cref="Last"/> is their position.</summary>
    public bool IsLogMissing { get; private init; }

    public const string IdentityName = "identity.json";

    /// <summary>The node's identity; null if it can't be read.</summary>
    public NodeIdentity? Identity { get; init; }

    /// <summary>The process that uses it now; null for none.</summary>
    public string? LockHolder { get; init; }

    public long Term { get; init; }

    /// <summary>The last entry that it holds, in its log or in its rows.</summary>
    public LogPosition Last { get; init; }

    /// <summary>The rows on disk. Later log entries are applied at the next start.</summary>
    public StoreSurvey? Rows { get; init; }

    /// <summary>
    /// The times of the cluster's first write and of this folder's last one. They tell two histories apart: if a
    /// majority restarted with empty disks, its first write is later than writes that an old folder has.
    /// </summary>
    public HistorySpan HistorySpan { get; init; }

    /// <summary>Which folder has the rows, and whether the node was being rebuilt.</summary>
    public StorePointer? Pointer { get; init; }

    /// <summary>The newest members that it knows.</summary>
    public ClusterConfiguration? Members { get; init; }

    /// <summary>The full path of the rows in use.</summary>
    public string RowsFolder => System.IO.Path.Combine(Path, (Pointer ?? StorePointer.First).Folder);

    /// <summary>The folders of its log, and of those that an unfinished rebuild has set aside.</summary>
    public ImmutableArray<string> Logs { get; init; } = [];

    public ImmutableArray<SurvivingStore> Stores { get; init; } = [];

    /// <summary>The last entry that its node is known to have applied.</summary>
    public long AppliedIndex { get; init; }

    /// <summary>The parts that are damaged or set aside. A recovery may find what they lack elsewhere.</summary>
    public ImmutableArray<string> Damage { get; init; } = [];

    /// <summary>The problems that make it unusable; empty if there are none.</summary>
    public ImmutableArray<string> Problems { get; init; } = [];

    public bool IsUsable => Problems.IsEmpty;

    public bool IsHalfRecovered => Identity is { } own && File.Exists(DataFolder.UnfinishedRecoveryOf(Path, own.Epoch));

    /// <summary>Whether its only sound rows are those that a recovery has built, and not yet switched to.</summary>
    private bool HasOnlyRecoveredRows =>
        Stores.RemoveAll(store => !store.IsSound) is [{ IsAside: true } rows] && rows.Position.Index == Last.Index;

    private long? LogBase { get; init; }

    /// <summary>The first entry of an unreadable end of the log, if the operator has given that end up.</summary>
    private long? AbandonedFrom { get; init; }

    /// <param name="skips">The entries that the operator gives up.</param>
    public static SurvivingFolder Read(string path, IReadOnlySet<long> skips)
    {
        var found = new SurvivingFolder(System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path)));
        if (!Directory.Exists(found.Path))
        {
            return found.WithProblem("it does not exist");
        }

        if (DataFolder.FindLockHolder(found.Path) is { } user)
        {
            return found.WithProblem($"{user} uses it: stop that node first") with { LockHolder = user };
        }

        try
        {
            var node = found.ReadIdentity().ReadPointer();
            return (node.HasLostWholeLog() ? node.ReadRowsAlone(skips) : node.ReadLog(skips).ReadRows()).ReadMembers();
        }
        catch (Exception unread)
            when (unread is IOException or UnauthorizedAccessException or StorageException or LogDamageException)
        {
            return found.WithProblem(OneLine.Of(unread));
        }
    }

    /// <summary>Whether this folder, which has the newer log, belongs to a different history than the other.</summary>
    /// <exception cref="IOException">The log can't be read.</exception>
    public bool DivergesFrom(SurvivingFolder other)
    {
        if (HistorySpan.HasWrites || !other.HistorySpan.HasWrites)
        {
            return HistorySpan.Contradicts(other.HistorySpan);
        }

        // The other folder has applied a write, say at 10:00, and this one has applied none. If they are of one
        // history, this newer log must still have an entry from 10:00 or earlier.
        // A damaged folder may have lost just that entry, and then proves nothing.
        return !Logs.SelectMany(LogInspector.Read)
            .Any(finding =>
                finding is LogFinding.Damaged or LogFinding.SegmentBegins { BaseIndex: > 0 } && !Damage.IsEmpty
                || (
                    finding is LogFinding.Written { Entry: { Kind: LogEntryKind.Command } entry }
                    && Malformed.FindError(entry) is null
                    && EntryCodec.ReadHeader(entry.Payload.Span).Time <= other.HistorySpan.EarliestWriteTime
                )
            );
    }

    /// <summary>Whether an entry that is to be skipped is gone from the log already.</summary>
    public bool HasLeftOut(long index) =>
        index == AbandonedFrom
        || (IsHalfRecovered && (index <= Pointer!.Index || index > Last.Index || HasOnlyRecoveredRows));

    public SurvivingFolder WithProblem(string problem) => this with { Problems = Problems.Add(problem) };

    private SurvivingFolder WithDamage(string damage) => this with { Damage = Damage.Add(damage) };

    private SurvivingFolder ReadIdentity()
    {
        var file = System.IO.Path.Combine(Path, IdentityName);
        var identity = File.Exists(file) ? NodeIdentity.Read(File.ReadAllBytes(file)) : null;
        return identity is { Format: NodeIdentity.CurrentFormat }
            ? this with
            {
                Identity = identity,
            }
            : WithProblem(
                identity is null
                    ? $"its {IdentityName} is missing or corrupt"
                    : $"its {IdentityName} has the unsupported format {identity.Format}"
            );
    }

    private SurvivingFolder ReadPointer()
    {
        var pointer = StorePointer.Read(LocalDisk.Instance, Path);
        var aside = pointer.HasAside ? new AsideLogs(LocalDisk.Instance, Path).Folders : [];
        var found = this with { Pointer = pointer, Logs = [.. aside] };
        return pointer switch
        {
            { HasAside: true } => found.WithDamage(
                $"its node has quarantined {string.Join(", ", aside.Prepend("its rows"))}: {pointer.Reason}"
            ),
            { Phase: RebuildPhase.DamageRecorded } => found.WithDamage($"its node found it corrupt: {pointer.Reason}"),
            _ => found,
        };
    }

    private SurvivingFolder ReadLog(IReadOnlySet<long> skips)
    {
        if (LogTool.LogLocation.Find(Path, out var problem) is not { } location)
        {
            return WithProblem(problem!);
        }

        var log = Verification.Of(location);
        var logs = Logs.Insert(0, location.Folder);
        var remains = logs.Select(folder => LogRemains.Read(LocalDisk.Instance, folder)).ToList();
        var (term, index) = remains.Max(one => one.Last);
        var found = this with
        {
            Term = log.VoteTerm ?? 0,
            Last = new LogPosition(index, term),
            Logs = logs,
            LogBase = remains[0].Base,
        };
        found = log.FirstDamage is { } damage ? found.WithDamage($"its log is corrupt: {damage}") : found;
        if (
            Pointer!.UsesSyncMarker
            && SyncMarker.Read(LocalDisk.Instance, Path) is { } synced
            && !remains[0].Reaches(synced)
        )
        {
            found = found.WithDamage($"its log has lost entries after entry {index}");
        }

        if (log.VoteTerm is null || log.VoteTerm < term)
        {
            return found.WithProblem("it has no vote file that matches its log");
        }

        return found.Damage.IsEmpty || remains.Exists(one => one is { HasEnd: true, Last.Index: > 0 })
            ? found
            : found.WithLostEnd(skips);
    }

    /// <summary>Whether the log is gone, or was replaced by an empty one that no leader has written to.</summary>
    private bool HasLostWholeLog()
    {
        if (Identity is null || (!Logs.IsEmpty && !IsHalfRecovered))
        {
            return false;
        }

        var log = new LogTool.LogLocation(System.IO.Path.Combine(Path, LogFolder.Name), LockHolder: null);
        var mayBeReplaced = Pointer!.Phase == RebuildPhase.WithoutLog || IsHalfRecovered;
        return LogFolder.IsGone(LocalDisk.Instance, Path) || (mayBeReplaced && Verification.Of(log).VoteTerm == 0);
    }

    private SurvivingFolder ReadRowsAlone(IReadOnlySet<long> skips)
    {
        var found = WithDamage("its log is missing").ReadRows(hasLog: false) with { IsLogMissing = true };
        return found.Last.Index > 0 ? found.WithLostEnd(skips) : found.WithProblem("it has neither a log nor rows");
    }

    /// <summary>The entries after <see cref="Last"/> are lost, which the operator must accept.</summary>
    private SurvivingFolder WithLostEnd(IReadOnlySet<long> skips)
    {
        var lost = Last.Index + 1;
        return skips.Contains(lost)
            ? WithDamage($"the end of its log is LEFT OUT, from entry {lost}; it may have been acknowledged") with
            {
                AbandonedFrom = lost,
            }
            : WithProblem(
                "the end of its log is lost. If no other directory has it, accept the loss with "
                    + $"{RecoverCommand.Skip} {lost}"
            );
    }

    private SurvivingFolder ReadRows(bool hasLog = true)
    {
        var pointer = Pointer!;
        var others = Directory.GetDirectories(Path, $"{StorePointer.First.Folder}*").Order(StringComparer.Ordinal);
        var found = others.Prepend(RowsFolder).Distinct().Aggregate(this, (sum, folder) => sum.ReadStore(folder));
        var newest = found
            .Stores.Where(store => !store.IsAside || pointer.HasAside)
            .MaxBy(store => store.Position.Index);
        var rows = newest?.Position ?? default;
        if (found.Rows?.Position.Index < LogBase)
        {
            found = found.WithDamage($"its rows end before entry {LogBase}, after which its log begins");
        }

        // The pointer names the last snapshot that was installed. If that is beyond the log's end, the installation was
        // interrupted, and the next start finishes it. So the snapshot's entry is the last one.
        var last =
            pointer.Index > Last.Index && rows.Index >= pointer.Index
                ? new LogPosition(pointer.Index, pointer.Term)
                : Last;
        found = found with
        {
            Last = rows.Index > last.Index ? new LogPosition(rows.Index, rows.Term) : last,
            HistorySpan = new HistorySpan(FirstWrite.TimeIn(LocalDisk.Instance, Path), rows.Time),
            AppliedIndex = Math.Max(rows.Index, new CommitMarker(LocalDisk.Instance, Path).Read()?.Index ?? 0),
        };
        return
            hasLog && rows.Index > last.Index && !((pointer.HasAside || AbandonedFrom is not null) && Term >= rows.Term)
            ? found.WithProblem(
                $"its rows are applied up to entry {rows.Index}, and its log ends at {last.Index}: the end of the "
                    + "log is lost"
            )
            : found;
    }

    private SurvivingFolder ReadStore(string folder)
    {
        var isAside = folder != RowsFolder;
        SurvivingStore? store = null;
        try
        {
            store = new SurvivingStore(folder, RowStore.PositionOf(folder), IsSound: false, isAside);
            _ = RowStore.Verify(folder);
            var survey = StoreSurvey.Of(folder);
            return this with { Rows = isAside ? Rows : survey, Stores = Stores.Add(store with { IsSound = true }) };
        }
        catch (StorageException newer) when (newer.Fault == StorageFault.NewerFormat)
        {
            return WithProblem($"its rows can't be read: {newer.Reason}");
        }
        catch (StorageException damaged)
        {
            var found = store is null ? this : this with { Stores = Stores.Add(store) };
            return isAside ? found : found.WithDamage($"its rows are corrupt: {damaged.Reason}");
        }
    }

    private SurvivingFolder ReadMembers()
    {
        // Nothing is written here, so the callback for a failed write does nothing.
        var known = ConfigurationStore.Open(LocalDisk.Instance, Path, static (_, _) => { }).Last?.Configuration;
        // No configuration is stored, so the members are still those that the cluster started with.
        if (known is null && Identity is { } identity)
        {
            var problem = default(string);
            var initial = MemberList.Read(string.Join(',', identity.Members), wrong => problem = wrong);
            return problem is null
                ? this with
                {
                    Members = ClusterConfiguration.Initial(initial),
                }
                : WithProblem($"its members can't be read: {problem}");
        }

        return this with
        {
            Members = known,
        };
    }
}
