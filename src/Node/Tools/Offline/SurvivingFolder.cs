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

/// <summary>
/// The state of a data folder that survived a lost quorum, as found by reading all of it. <see cref="Recovery"/>
/// compares these to choose the folder to continue from.
/// </summary>
internal sealed record SurvivingFolder(string Path)
{
    public const string IdentityName = "identity.json";

    /// <summary>The node's identity; null if it can't be read.</summary>
    public NodeIdentity? Identity { get; init; }

    /// <summary>The process that uses it now; null for none.</summary>
    public string? LockHolder { get; init; }

    /// <summary>The term its node was in.</summary>
    public long Term { get; init; }

    /// <summary>The last entry that it holds, in its log or in its rows.</summary>
    public LogPosition Last { get; init; }

    /// <summary>The rows on disk. Later log entries are applied at the next start.</summary>
    public StoreSurvey? Rows { get; init; }

    /// <summary>
    /// The times of the cluster's first write and of this folder's last one. They tell two histories apart: if a
    /// majority restarted with empty disks, its first write is later than writes that an old folder has.
    /// </summary>
    public Lineage Lineage { get; init; }

    /// <summary>Which folder has the rows, and whether the node was being rebuilt.</summary>
    public StorePointer? Pointer { get; init; }

    /// <summary>The newest members that it knows.</summary>
    public ClusterConfiguration? Members { get; init; }

    /// <summary>The problems that make it unusable; empty if there are none.</summary>
    public ImmutableArray<string> Problems { get; init; } = [];

    /// <summary>Whether a cluster can be recovered from it.</summary>
    public bool IsUsable => Problems.IsEmpty;

    public static SurvivingFolder Read(string path)
    {
        var found = new SurvivingFolder(System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path)));
        if (!Directory.Exists(found.Path))
        {
            return found.WithProblem("it is not there");
        }

        if (DataFolder.FindLockHolder(found.Path) is { } user)
        {
            return found.WithProblem($"{user} uses it: stop that node first") with { LockHolder = user };
        }

        try
        {
            return found.ReadIdentity().ReadLog().ReadRows().ReadMembers();
        }
        catch (Exception unread)
            when (unread is IOException or UnauthorizedAccessException or StorageException or LogDamageException)
        {
            return found.WithProblem(OneLine.Of(unread));
        }
    }

    /// <summary>
    /// Whether etcd's clients have used the cluster. After a crash, the transaction that records this may be only in
    /// the log.
    /// </summary>
    /// <exception cref="IOException">The log can't be read.</exception>
    public bool HasEtcdClients()
    {
        // That transaction always has the same bytes, so the entries are searched without decoding them.
        var marker = EntryCodec.EncodeTransaction(Notes.RecordEtcdClients);
        return Rows!.HasEtcdClients
            || LogTool
                .LogLocation.Find(Path, out _)!
                .Read()
                .Any(finding =>
                    finding is LogFinding.Written written && written.Entry.Payload.Span.IndexOf(marker) >= 0
                );
    }

    /// <summary>Whether this folder, which has the newer log, belongs to a different history than the other.</summary>
    /// <exception cref="IOException">The log can't be read.</exception>
    public bool DivergesFrom(SurvivingFolder other)
    {
        if (Lineage.HasWrites || !other.Lineage.HasWrites)
        {
            return Lineage.Contradicts(other.Lineage);
        }

        // The other folder has applied a write, say at 10:00, and this one has applied none. If they are of one
        // history, this newer log must still have an entry from 10:00 or earlier.
        return !LogTool
            .LogLocation.Find(Path, out _)!
            .Read()
            .Any(finding =>
                finding is LogFinding.Written { Entry: { Kind: LogEntryKind.Command, Payload: var entry } }
                && EntryCodec.ReadHeader(entry.Span).Time <= other.Lineage.EarliestWriteTime
            );
    }

    private SurvivingFolder WithProblem(string problem) => this with { Problems = Problems.Add(problem) };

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
                    ? $"its {IdentityName} is missing or damaged"
                    : $"its {IdentityName} is of format {identity.Format}"
            );
    }

    private SurvivingFolder ReadLog()
    {
        if (LogTool.LogLocation.Find(Path, out var problem) is not { } location)
        {
            return WithProblem(problem!);
        }

        var log = Verification.Of(location);
        var found = this with { Term = log.VoteTerm ?? 0, Last = new LogPosition(log.Last.Index, log.Last.Term) };
        found = log.VoteTerm is null ? found.WithProblem("it has no vote file") : found;
        return log.FirstDamage is { } damage ? found.WithProblem($"its log is damaged: {damage}") : found;
    }

    private SurvivingFolder ReadRows()
    {
        var pointer = StorePointer.Read(LocalDisk.Instance, Path);
        var found = this with { Pointer = pointer };
        if (pointer.Phase is RebuildPhase.Clearing or RebuildPhase.DamageRecorded)
        {
            return found.WithProblem($"its node found it damaged: {pointer.Reason}");
        }

        StoreSurvey rows;
        try
        {
            rows = StoreSurvey.Of(System.IO.Path.Combine(Path, pointer.Folder));
        }
        catch (StorageException damaged)
        {
            return found.WithProblem($"its rows are damaged: {damaged.Reason}");
        }

        // The pointer names the last snapshot that was installed. If that is beyond the log's end, the installation was
        // interrupted, and the next start finishes it. So the snapshot's entry is the last one.
        var last =
            pointer.Index > Last.Index && rows.Position.Index >= pointer.Index
                ? new LogPosition(pointer.Index, pointer.Term)
                : Last;
        var lineage = new Lineage(FirstWrite.TimeIn(LocalDisk.Instance, Path), rows.Position.Time);
        found = found with { Rows = rows, Last = last, Lineage = lineage };
        return rows.Position.Index > last.Index
            ? found.WithProblem(
                $"its rows stand at entry {rows.Position.Index}, and its log ends at {last.Index}: the log lost its end"
            )
            : found;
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
