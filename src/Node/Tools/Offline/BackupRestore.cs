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

        // 3. Repeat the revocations that came after the target, and keep the authentication that was turned on since.
        var parent = LaterFile.IncarnationOf(last);
        var access = RestoredAccess.Of(rowsFolder, chain);
        var protection = last;
        var needsLater = access is not null || !last.RequiresTokens;
        var later = needsLater ? await LaterBackups.ListAsync(position, access, chain, location, Cluster) : [];
        foreach (var (name, files) in later)
        {
            if (access is not null)
            {
                new LaterBackups(access, name, files, Path.Combine(folder.Path, "later"), location.Warn).Read();
            }

            // An ancestor may have had authentication that was turned off in the restored incarnation.
            var recent = files.FindAll(file => file.Epoch >= last.Epoch);
            if (!last.RequiresTokens && LaterBackups.NewestHeader(recent, location.Warn) is { } newest)
            {
                protection = protection with
                {
                    RequiresTokens = protection.RequiresTokens || newest.RequiresTokens,
                    RequiresClientCertificates =
                        protection.RequiresClientCertificates || newest.RequiresClientCertificates,
                };
            }
        }

        access?.MayMissRevocations |= location.LacksLaterFiles;
        var now = TimeProvider.System.GetUtcNow();
        var raisedTo = SkipRevisions(rowsFolder, last, now);
        access?.Store();
        var identity = NewIdentity(protection);
        var historyId = last.HistoryId == last.ClusterId ? null : last.HistoryId;
        var fork = new Fork(parent, position.Revision, access?.Known ?? [], historyId)
        {
            Timelines = Branch.Of(chain.Timelines.Values).RecordUpTo(position.Revision),
        };
        RecordFork(rowsFolder, identity, fork, access);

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
    private static long SkipRevisions(string folder, BackupHeader last, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        var (target, transactions) = RevisionRaise.Skip(rows, shared: rows.Applied.Revision, last.Position, now);
        RevisionRaise.Apply(rows, transactions);
        return target;
    }

    private static void RecordFork(string folder, NodeIdentity identity, Fork fork, RestoredAccess? access)
    {
        using var rows = RowStore.Open(folder);
        foreach (var entry in Lineage.Record(Recovery.IncarnationOf(identity), fork, access?.Inherited ?? []))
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
    private NodeIdentity NewIdentity(BackupHeader backup) =>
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
            LastStart = ProtectionOf(backup),
        };

    /// <summary>The restored data needs the protection that it had, and TLS if its new address says so.</summary>
    private LastStart ProtectionOf(BackupHeader backup) =>
        (backup.RequiresClientCertificates ? new LastStart().WithTls() : LastStart.At(new Uri(Http))) with
        {
            TlsClientCa = backup.RequiresClientCertificates ? LastStart.UnknownPath : null,
            TlsClientRequired = backup.RequiresClientCertificates,
            AdminTokenFile = backup.RequiresTokens ? LastStart.UnknownPath : null,
            Production = backup.Production,
        };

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

    /// <summary>The access that was taken away; null if the restored rows have no tokens, roles or issuers.</summary>
    public RestoredAccess? Access { get; init; }

    public IReadOnlyList<RestoredTable> Leaderless { get; init; } = [];

    /// <summary>The placed tables whose rows were left out.</summary>
    public IReadOnlyList<string> PostponedTables { get; init; } = [];
}
