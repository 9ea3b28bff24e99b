using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Restores backups into a data folder, which becomes the first node of a new cluster. That cluster gets a new id and
/// the next epoch, which counts restores, so that the old cluster's session tokens and cursors are rejected.
/// </summary>
/// <param name="Data">The folder, which must be empty or not exist.</param>
/// <param name="Cluster">The cluster's name; null for that of the backup.</param>
internal sealed record BackupRestore(string Data, string Node, string Http, string Peer, string? Cluster)
{
    /// <summary>
    /// Whether to leave out the rows of placed tables, for <c>raftctl backup load</c> to add once more nodes have
    /// joined. Such a table spreads its rows over the members, so they may not fit on the first node.
    /// </summary>
    public bool RowsLater { get; init; }

    /// <summary>Whether the new cluster replaces the site that was backed up, and resumes its links.</summary>
    public bool ReplacesSite { get; init; }

    /// <summary>Runs the restore.</summary>
    /// <exception cref="BackupException">A backup is damaged; the partial restore was removed.</exception>
    /// <exception cref="StorageException">The disk failed; the partial restore was removed.</exception>
    /// <exception cref="IOException">The disk failed; the partial restore was removed.</exception>
    /// <exception cref="LogFailedException">The disk failed; the partial restore was removed.</exception>
    public async Task<(StartFault? Fault, Restored? Restored)> RunAsync(BackupChain chain, BackupLocation location)
    {
        var data = Path.GetFullPath(Data);
        if (File.Exists(data))
        {
            return (new StartFault(ExitCode.DataFolder, $"{data} is a file"), null);
        }

        var existed = Directory.Exists(data);
        if (existed && DataFolder.ContentOf(data).Length > 0)
        {
            var advice = File.Exists(Path.Combine(data, DataFolder.UnfinishedRestoreName))
                ? "an earlier restore into it has not finished; empty it, and restore again"
                : "a restore overwrites nothing; name a new directory";
            return (new StartFault(ExitCode.DataFolder, $"{data} is not empty: {advice}"), null);
        }

        if (DataFolder.Open(data, out var folder) is { } fault)
        {
            return (fault, null);
        }

        // Unless Keep is called, this removes what was restored.
        using var unfinished = new UnfinishedFolder(data, existed);
        using (folder)
        {
            var marker = Path.Combine(data, DataFolder.UnfinishedRestoreName);
            await File.WriteAllBytesAsync(marker, []);
            var restored = await BuildFolderAsync(chain, location, folder!);
            var site = RestoredSite.Finish(data, StorePointer.First.Folder, restored.Identity, ReplacesSite);
            restored = restored with { Site = site, Subscriptions = CountSubscriptions(data) };

            // The ancestry lists the former epochs whose replicas of tables without a leader a node may keep. After a
            // restore there are none.
            new Ancestry(Recovery.IdOf(restored.Identity), Ancestors: []).Save(folder!.Path);
            using var audit = AuditLog.Of(data, Node);
            await audit.RecordAsync(AuditAction.OfUser("restore", json => WriteAuditDetails(json, restored)));

            // The identity is written last. Only with it can a node start on the folder.
            DirectoryEntries.Delete(marker);
            fault = folder!.Claim(restored.Identity, SpecifiedOptions.All);
            if (fault is null)
            {
                unfinished.Keep();
            }

            return (fault, restored);
        }
    }

    private async Task<Restored> BuildFolderAsync(BackupChain chain, BackupLocation location, DataFolder folder)
    {
        var disk = LocalDisk.Instance;

        // 1. Create the log folder first. A node rejects a data folder that has a log folder but no identity, so it
        // can't start on what a crash leaves from here on.
        var log = Path.Combine(folder.Path, LogFolder.Name);
        disk.CreateFolder(log);

        // 2. Assemble the rows, and collect those of the tables without a leader.
        var rowsFolder = Path.Combine(folder.Path, StorePointer.First.Folder);
        chain.SkipsLeaderlessRows = RowsLater;
        var position = chain.Assemble(rowsFolder);
        var last = chain.Last;
        var postponedTables = RowsLater ? PostponePlacedTables(chain, rowsFolder, folder.Path) : [];
        var tables = RestoredReplicas.Gather(chain, rowsFolder, position.Revision);
        MoveLeaderlessRowsForImport(rowsFolder, folder.Path);

        // 3. Disable the access that has changed after the target, and keep the protection that was turned on since.
        var access = await JudgeAccessAsync(chain, location, rowsFolder, Path.Combine(folder.Path, "later"));
        var identity = NewIdentity(last, access.Newest);
        var now = TimeProvider.System.GetUtcNow();
        var raisedTo = SkipRevisions(rowsFolder, access.Newest ?? last, now);
        Store(rowsFolder, access);

        // 4. Delete the rows that have expired since the backup. "start" is the position of the rows after that.
        var start = RestoredDeadlines.Count(rowsFolder, chain, position, now);

        // 5. Write Raft's files: the term, an empty log, the pointer to the rows, and the members.
        await CreateLogAsync(log, start, last.CurrentTerm);
        var pointer = new StorePointer(
            StorePointer.First.Folder,
            start.Index,
            start.Term,
            RebuildPhase.None,
            Reason: ""
        );
        pointer.Write(disk, folder.Path);
        Recovery.StoreOnlyMember(folder.Path, Recovery.MemberAt(Node, Http, Peer), start.Index, start.Term);

        return new Restored(position, identity, raisedTo)
        {
            Leaderless = tables.FindAll(table => !postponedTables.Contains(table.Name)),
            PostponedTables = postponedTables,
            Access = access,
        };
    }

    /// <summary>Continues above the old cluster's revisions. It must come before any other write.</summary>
    private static long SkipRevisions(string folder, BackupHeader newest, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        var (target, transactions) = RevisionRaise.Skip(rows, shared: rows.Applied.Revision, newest.Position, now);
        RevisionRaise.Apply(rows, transactions);
        return target;
    }

    private async Task<RestoredAccess> JudgeAccessAsync(
        BackupChain chain,
        BackupLocation location,
        string rows,
        string scratch
    )
    {
        // The rows are certain to list all timelines only up to their full backup.
        var (own, full) = (Incarnation.Of(chain.Last), chain.Backups[0].Header);
        using var later = new LaterBackups(rows, own, full.Revision, chain.Timelines.Values, scratch, location.Warn);
        await later.ReadAsync(location, after: chain.Last.CreatedAt, Cluster);
        return later.Access;
    }

    private static void Store(string folder, RestoredAccess access)
    {
        using var rows = RowStore.Open(folder);
        foreach (var entry in access.Entries())
        {
            RevisionRaise.Apply(rows, entry);
        }
    }

    private static long CountSubscriptions(string dataFolder)
    {
        using var store = RowStore.Open(Path.Combine(dataFolder, StorePointer.First.Folder));
        using var rows = store.Read();
        return rows.SizeOf(SystemTables.Subscriptions).Rows;
    }

    /// <summary>Leaves out the rows of placed tables, and returns the names of those tables.</summary>
    private static string[] PostponePlacedTables(BackupChain chain, string rowsFolder, string dataFolder)
    {
        var postponedTables = RestoredReplicas.LeavePlacedOut(chain, rowsFolder);
        if (postponedTables.Length > 0)
        {
            // This marker tells the node that rows are missing, and the time of the backup that has them.
            SmallFile.Replace(
                LocalDisk.Instance,
                Path.Combine(dataFolder, LocalReplicaManager.RowsLaterName),
                BitConverter.GetBytes(chain.Backups[^1].Header.CreatedAt.UtcTicks)
            );
        }

        return postponedTables;
    }

    /// <summary>Moves the rows of tables without a leader to where the node imports them when it starts.</summary>
    private static void MoveLeaderlessRowsForImport(string rowsFolder, string dataFolder)
    {
        var leaderlessRows = Path.Combine(rowsFolder, ReplicasFile.Name);
        if (File.Exists(leaderlessRows))
        {
            DirectoryEntries.Move(leaderlessRows, Path.Combine(dataFolder, ReplicasFile.Restored));
            LocalDisk.Instance.SyncFolder(dataFolder);
        }
    }

    /// <summary>Writes the term, and an empty log that continues after the last entry of the rows.</summary>
    private static async Task CreateLogAsync(string logFolder, AppliedPosition start, long currentTerm)
    {
        using (var vote = VoteStore.Open(logFolder, IgnoreFatalError))
        {
            vote.Save(Math.Max(start.Term, currentTerm), votedFor: []);
        }

        // A term without a log normally means that the log was lost. Here that is expected (mayBeGone).
        await using var log = SegmentedLog.Open(
            logFolder,
            new SegmentedLogOptions { SegmentBytes = 1 << 20 },
            IgnoreFatalError,
            mayBeGone: true
        );
        if (start.Index > 0)
        {
            await log.ResetAsync(start.Index, start.Term);
        }
    }

    /// <summary>The identity of the only member of a new cluster, in the epoch after the backup's.</summary>
    /// <param name="newest">The newest later backup; null for none.</param>
    private NodeIdentity NewIdentity(BackupHeader backup, BackupHeader? newest) =>
        new()
        {
            Format = NodeIdentity.CurrentFormat,
            Cluster = Cluster ?? backup.Cluster,
            ClusterId = NewClusterId(),
            Epoch = checked(backup.Epoch + 1),
            Node = Node,
            Http = Http,
            Peer = Peer,
            Members = [$"{Node}={Http}/{Peer}"],
            LastStart = RestoredAccess.Protect(ProtectionOf(backup), newest),
        };

    /// <summary>The restored data needs the protection that it had, and TLS if its new address says so.</summary>
    private LastStart ProtectionOf(BackupHeader backup) =>
        RestoredAccess.Protect(LastStart.At(new Uri(Http)) with { Production = backup.Production }, backup);

    private static void WriteAuditDetails(Utf8JsonWriter json, Restored restored)
    {
        json.WriteString("clusterId", restored.Identity.ClusterId);
        json.WriteNumber("epoch", restored.Identity.Epoch);
        json.WriteNumber("revision", restored.Position.Revision);
        json.WriteNumber("raisedTo", restored.RaisedTo);
    }

    /// <summary>Generates a random cluster id, so that even clusters restored from the same backup differ.</summary>
    public static string NewClusterId()
    {
        Span<byte> id = stackalloc byte[sizeof(ulong)];
        RandomNumberGenerator.Fill(id);
        return BinaryPrimitives.ReadUInt64BigEndian(id).ToString("x16", CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// The log's callback for fatal errors. It does nothing, because there is no node to stop, and the failure is
    /// thrown to the caller.
    /// </summary>
    private static void IgnoreFatalError(int code, string message) { }
}

/// <summary>The result of a restore.</summary>
/// <param name="RaisedTo">The revision at which the new cluster continues.</param>
internal sealed record Restored(AppliedPosition Position, NodeIdentity Identity, long RaisedTo)
{
    /// <summary>The site that was backed up; null if the cluster had no links.</summary>
    public RestoredSite? Site { get; init; }

    public long Subscriptions { get; init; }

    public required RestoredAccess Access { get; init; }

    public IReadOnlyList<RestoredTable> Leaderless { get; init; } = [];

    /// <summary>The placed tables whose rows were left out.</summary>
    public IReadOnlyList<string> PostponedTables { get; init; } = [];
}
