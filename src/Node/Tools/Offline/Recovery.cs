using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Migrations;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Recovers from a lost quorum. It turns the surviving data folder with the newest log into a one-member cluster, with
/// a new cluster id and the next epoch. Every entry in that log counts as committed. The small files that it changes
/// are first saved in a subfolder.
/// </summary>
/// <remarks>
/// <see cref="Rehearse"/> first builds the new rows beside the old ones, so nothing changes unless that works.
/// <see cref="RewriteIdentity"/> makes the folder that of the new cluster. <see cref="ForkAsync"/> then records the
/// fork: the last revision that the new cluster shares with the old one.
/// <para>
/// The fork matters for tables without a leader, whose replicas other nodes may bring into the new cluster. For
/// example, the chosen log ends at revision 100, and another node has a replica of a table that was created at 105. The
/// fork 100 tells that node that the table no longer exists. <c>Ancestry</c> is the file that lists each former
/// cluster with its fork.
/// </para>
/// </remarks>
internal sealed class Recovery(ImmutableArray<SurvivingFolder> folders) : IDisposable
{
    private static readonly string[] _changedFiles =
    [
        SurvivingFolder.IdentityName,
        ConfigurationStore.FileName,
        StorePointer.FileName,
        DrainMark.FileName,
    ];

    private RecoveryTrial? _trial;

    /// <summary>The revision at which the new cluster continues; null before the recovery.</summary>
    public long? RaisedTo { get; private set; }

    /// <summary>Whether the new cluster replaces the site that the old one was, and resumes its links.</summary>
    public bool ReplacesSite { get; init; }

    /// <summary>That site; null before the recovery, and if the cluster had no links.</summary>
    public RestoredSite? Site { get; private set; }

    /// <summary>The entries to leave out, each with its number of revisions if the operator has stated it.</summary>
    public required IReadOnlyDictionary<long, long?> Skips { get; init; }

    /// <summary>The result of <see cref="Rehearse"/>; null unless that has succeeded.</summary>
    public RecoveryTrial? Trial { get; private set; }

    /// <summary>The leaderless rows of all folders; null unless <see cref="Rehearse"/> has succeeded.</summary>
    public ReplicaMerge? Replicas { get; private set; }

    /// <summary>What the later files show of the access. It must be set before <see cref="Run"/>.</summary>
    public RestoredAccess? Access { get; set; }

    public ImmutableArray<SurvivingFolder> Folders => folders;

    /// <summary>The usable folder with the newest log; null if none is usable.</summary>
    public SurvivingFolder? Newest => folders.Where(folder => folder.IsUsable).MaxBy(Rank);

    /// <summary>An unusable folder that may hold more than <see cref="Newest"/>.</summary>
    public SurvivingFolder? NewerUnusable =>
        folders
            .Where(folder => !folder.IsUsable && folder.Last.Index > 0)
            .FirstOrDefault(folder => Newest is not { } newest || Rank(folder).CompareTo(Rank(newest)) > 0);

    /// <summary>The folders whose history differs from that of <see cref="Newest"/>.</summary>
    /// <remarks>That happens if a majority restarted with empty folders, and made other writes.</remarks>
    public List<SurvivingFolder> Diverged =>
        Newest is { } newest
            ? [.. folders.Where(folder => folder.IsUsable && folder != newest && newest.DivergesFrom(folder))]
            : [];

    /// <summary>Tries the folders, newest first, until the log of one can be applied to its end.</summary>
    /// <returns>Why these folders can't be recovered; null if they can.</returns>
    public string? Rehearse()
    {
        // An interrupted recovery has already taken what it needs from the other folders.
        if (folders.FirstOrDefault(one => one.IsHalfRecovered && WasRecoveredFromOthers(one)) is { } begun)
        {
            folders = [begun];
        }

        string? rejection;
        while ((rejection = FindRejection()) is null)
        {
            var chosen = Newest!;
            var others = folders.Where(one => one != chosen && one.Identity is not null && !chosen.DivergesFrom(one));
            _trial?.Dispose();
            _trial = new RecoveryTrial(
                [chosen, .. others],
                Skips.Keys.Where(index => !chosen.HasLeftOut(index)).ToHashSet()
            )
            {
                StatedRevisions = Skips,
            };
            if (_trial.Run() is { } lack)
            {
                folders = folders.Replace(chosen, chosen.WithProblem(lack));
                continue;
            }

            rejection = _trial.Rejection;
            if (_trial.Revision == 0 && NewerUnusable is { } fuller)
            {
                rejection ??=
                    $"the new cluster would be empty, while {fuller.Path} holds more: restore a backup instead";
            }

            if (rejection is null)
            {
                var replicas = new ReplicaMerge(chosen, HistoryIdOf(chosen), _trial.Replicas, _trial.LeaderlessTables);
                replicas.RunAsync(folders).GetAwaiter().GetResult();
                (Trial, Replicas) = (_trial, replicas);
            }

            break;
        }

        return rejection;
    }

    public void Dispose() => _trial?.Dispose();

    private string? FindRejection()
    {
        if (folders.FirstOrDefault(folder => folder.LockHolder is not null) is { } used)
        {
            return $"{used.LockHolder} uses {used.Path}: stop every node of the cluster first";
        }

        if (Newest is null)
        {
            return "none of these directories can be used: restore a backup instead, or use "
                + $"{RecoverCommand.Skip} if the report suggests it";
        }

        var clusters = folders
            .Where(folder => folder.Identity is not null)
            .Select(folder => $"{folder.Identity!.ClusterId}, epoch {folder.Identity.Epoch}")
            .Distinct()
            .ToList();
        if (clusters.Count > 1)
        {
            var advice = folders.FirstOrDefault(WasRecoveredFromOthers) is { } recovered
                ? $". {recovered.Path} was already recovered from the others"
                : "";
            return $"these directories belong to different clusters: {string.Join("; ", clusters)}{advice}";
        }

        // The new cluster gets this release's state version, which would hide that its rows need a later one.
        if (folders.FirstOrDefault(folder => folder.Members?.StateVersion > EntryCodec.Format) is { } later)
        {
            return $"{later.Path} has state version {later.Members!.StateVersion}, and this release supports up to "
                + $"{EntryCodec.Format}: recover with the release that the cluster ran";
        }

        return Diverged is []
            ? null
            : "these directories have two histories (incarnations of the cluster), because a majority restarted "
                + "with empty directories. Name only those of the one that you want to keep: "
                + $"{string.Join("; ", folders.Select(DescribeHistory))}";
    }

    /// <summary>A history's id is its cluster id XOR the random number that the cluster drew at its creation.</summary>
    public static ulong HistoryIdOf(SurvivingFolder folder) => IdOf(folder.Identity!) ^ (folder.Members?.Nonce ?? 0);

    /// <summary>Whether a folder once belonged to the cluster of another. Each attempt adds an epoch.</summary>
    private bool WasRecoveredFromOthers(SurvivingFolder folder) =>
        folders.Any(other =>
            other.Identity is { } old
            && old.Epoch < folder.Identity?.Epoch
            && Path.Combine(DataFolder.OriginalsOf(folder.Path, old.Epoch + 1), SurvivingFolder.IdentityName)
                is var file
            && File.Exists(file)
            && NodeIdentity.Read(File.ReadAllBytes(file))?.ClusterId == old.ClusterId
        );

    /// <summary>Runs the recovery, after <see cref="Rehearse"/> has succeeded.</summary>
    /// <returns>Why it failed; null on success.</returns>
    /// <exception cref="IOException">The disk failed. Running the command again continues the recovery.</exception>
    public StartFault? Run(DateTimeOffset now, out NodeIdentity? identity)
    {
        identity = null;
        var chosen = Newest!;
        if (DataFolder.Open(chosen.Path, out var folder) is { } fault)
        {
            return fault;
        }

        using (folder)
        using (var audit = AuditLog.Of(chosen.Path, chosen.Identity!.Node))
        {
            // As on a running node, the action happens only if it can be written to the audit log.
            var entry = audit
                .BeginAsync(AuditAction.OfUser("recover", json => json.WriteString("data", chosen.Path)))
                .AsTask()
                .GetAwaiter()
                .GetResult();
            var trial = Trial!;
            var newRows = trial.ReplacesRows ? KeepRows(chosen, trial) : null;
            Replicas!.Stage();
            var newIdentity = RewriteIdentity(chosen, now);
            Replicas.Install(now);
            if (newRows is not null)
            {
                if (trial.EmptiedTables.Count > 0)
                {
                    // After the switch, a repeated recovery can no longer see that revisions have shifted.
                    Ancestry.Load(chosen.Path)!.ForkedAt(trial.Fork).Save(chosen.Path);
                }

                SwitchToRowsAsync(chosen, newRows, newIdentity).GetAwaiter().GetResult();
            }

            EndRebuildAndDrain(chosen);

            // This must come last, because it may append an entry that the old cluster does not have. From then on, the
            // node must never contact that cluster again.
            RaisedTo = ForkAsync(chosen, newIdentity, trial, now).GetAwaiter().GetResult();
            var rowsFolder = newRows ?? (chosen.Pointer ?? StorePointer.First).Folder;
            Site = RestoredSite.Finish(chosen.Path, rowsFolder, newIdentity, ReplacesSite);
            LocalDisk.Instance.Delete(DataFolder.UnfinishedRecoveryOf(chosen.Path, newIdentity.Epoch));
            LocalDisk.Instance.SyncFolder(DataFolder.OriginalsOf(chosen.Path, newIdentity.Epoch));
            audit
                .EndAsync(
                    entry,
                    AuditLog.Applied,
                    json =>
                    {
                        json.WriteString("clusterId", newIdentity.ClusterId);
                        json.WriteNumber("epoch", newIdentity.Epoch);
                    }
                )
                .AsTask()
                .GetAwaiter()
                .GetResult();
            identity = newIdentity;
            return null;
        }
    }

    // Raft's rule for comparing logs: the one with the newer last entry has every committed entry that any of the
    // others has. Between equal logs, a read replica's loses, a sound folder wins, and then the one whose rows have
    // applied more.
    private static (long, long, bool, bool, long) Rank(SurvivingFolder folder) =>
        (
            folder.Last.Term,
            folder.Last.Index,
            folder.Identity is not { Replica: true },
            folder.Damage.IsEmpty,
            folder.Rows?.Position.Index ?? 0
        );

    /// <summary>Gives the folder a new cluster id and epoch, and makes its node the only member.</summary>
    private NodeIdentity RewriteIdentity(SurvivingFolder chosen, DateTimeOffset now)
    {
        var disk = LocalDisk.Instance;
        var before = chosen.Identity!;
        var self = before.SelfIn(chosen.Members);
        var identity = before with
        {
            ClusterId = BackupRestore.NewClusterId(),
            Epoch = checked(before.Epoch + 1),
            Http = Addresses.Format(self.Url),
            Peer = self.Peer.ToString(),
            Members = [Addresses.Format(self)],
            Replica = false,
            LastStart = RestoredAccess.Protect(
                before.LastStart ?? AuditedStarts.Last(self, Path.Combine(chosen.Path, AuditLog.FileName)),
                Access!.Newest
            ),
        };
        var originalsFolder = SaveOriginals(chosen, identity.Epoch);
        SmallFile.Replace(disk, Path.Combine(originalsFolder, "recovery.json"), DescribeAsJson(chosen, identity, now));
        SmallFile.Replace(disk, DataFolder.UnfinishedRecoveryOf(chosen.Path, identity.Epoch), []);

        // Save the ancestry before the identity. A node with the new id but without the ancestry would treat its
        // replica as another cluster's.
        Ancestry
            .Of(
                IdOf(identity),
                parent: HistoryIdOf(chosen),
                chosen.Last.Index,
                before.Epoch,
                Ancestry.Load(chosen.Path)
            )
            .Save(chosen.Path);

        // Write the identity before the rest. With the new cluster id the node can't talk to the old cluster, even if a
        // crash interrupts what follows.
        SmallFile.Replace(disk, Path.Combine(chosen.Path, SurvivingFolder.IdentityName), identity.ToJson());
        StoreOnlyMember(chosen.Path, self, chosen.Last.Index, chosen.Last.Term);
        return identity;
    }

    /// <summary>Stores the members of a new cluster, which starts at the newest state version.</summary>
    public static void StoreOnlyMember(string data, Member self, long index, long term)
    {
        var members = ClusterConfiguration.Initial([self]).WithStateVersion(EntryCodec.Format);
        ConfigurationStore.Replace(LocalDisk.Instance, data, new ConfigurationAt(index, term, members));
    }

    /// <summary>Moves the trial's rows to where a repeated recovery finds them, and returns their name.</summary>
    private static string KeepRows(SurvivingFolder chosen, RecoveryTrial trial)
    {
        var name = StoreFolders.NextRowsName(LocalDisk.Instance, chosen.Path, chosen.Pointer!);
        DirectoryEntries.RetryWhileInUse(() => Directory.Move(trial.Rows, Path.Combine(chosen.Path, name)));
        LocalDisk.Instance.SyncFolder(chosen.Path);
        return name;
    }

    /// <summary>
    /// Installs rows as a rebuild installs a snapshot: opening sets the log aside, and starts a new one after them. So
    /// no node that joins is ever sent a skipped entry.
    /// </summary>
    private static async Task SwitchToRowsAsync(SurvivingFolder chosen, string rows, NodeIdentity identity)
    {
        const string reason = "'raftctl recover' was interrupted: run it again";
        var pointer = new StorePointer(rows, chosen.Last.Index, chosen.Last.Term, RebuildPhase.Clearing, reason);
        pointer.Write(LocalDisk.Instance, chosen.Path);
        await using var storage = await OpenAsync(chosen, identity);
    }

    // There is no node to stop here, so a failure is only thrown to the caller.
    private static Task<NodeStorage> OpenAsync(SurvivingFolder chosen, NodeIdentity identity) =>
        NodeStorage.OpenAsync(chosen.Path, [identity.SelfIn(members: null)], stop: static (_, _) => { });

    /// <summary>
    /// Ends a rebuild and a drain, because no member is left to rebuild this node from, or to lead in its place.
    /// </summary>
    private static void EndRebuildAndDrain(SurvivingFolder chosen)
    {
        var disk = LocalDisk.Instance;
        if (StorePointer.Read(disk, chosen.Path) is { Phase: not RebuildPhase.None } pointer)
        {
            // The sync marker says how far the log was on disk. It may still be that of the log whose loss caused the
            // rebuild, and would then make this log look truncated.
            SyncMarker.Remove(disk, chosen.Path);
            (pointer with { Phase = RebuildPhase.None, Reason = "" }).Write(disk, chosen.Path);
        }

        var drain = new DrainMark(disk, chosen.Path);
        if (drain.IsSet)
        {
            drain.Set(drained: false);
        }
    }

    /// <summary>The cluster's id, which is also that of its history after a recovery or a restore.</summary>
    public static ulong IdOf(NodeIdentity identity) =>
        ulong.Parse(identity.ClusterId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    /// <summary>
    /// Records the fork. The old cluster may have given out revisions, lease ids and fences after it, which the new one
    /// must not reuse. So this skips ahead, and returns the new revision. It also deletes the overdue rows.
    /// </summary>
    private async Task<long> ForkAsync(
        SurvivingFolder chosen,
        NodeIdentity identity,
        RecoveryTrial trial,
        DateTimeOffset now
    )
    {
        Ancestry.Load(chosen.Path)!.ForkedAt(trial.Fork).Save(chosen.Path);
        await using var storage = await OpenAsync(chosen, identity);
        RowReplay.Apply(storage.Rows, storage.Log, storage.Log.LastIndex);

        // Losing writes must not bring back a revoked token. An entry before those changes would hide them from a
        // recovery that is repeated after a crash, so they share the entry that skips revisions.
        var latest = Access!.Newest?.Position ?? storage.Rows.Applied;
        var (raisedTo, skip) = RevisionRaise.Skip(storage.Rows, trial.Unchanged, latest, now);
        await RevisionRaise.AppendAsync(storage.Rows, storage.Log, [.. skip, .. trial.LostAccessChanges]);
        if (trial.LostAccessChanges is [_, ..])
        {
            storage.Rows.OnAccessChangesRepeated();
        }

        foreach (var entry in Access.Entries())
        {
            await RevisionRaise.AppendAsync(storage.Rows, storage.Log, entry);
        }

        var stateVersion = chosen.Members?.StateVersion ?? 0;
        await RestoredDeadlines.CountAsync(storage.Rows, storage.Log, identity.Epoch, stateVersion, now);
        return raisedTo;
    }

    /// <summary>Builds a member from addresses that were already validated.</summary>
    public static Member MemberAt(string node, string http, string peer)
    {
        _ = Addresses.ReadUrl(http, out var url);
        _ = Addresses.ReadPeer(peer, out var address);
        return new Member(node, url, address);
    }

    /// <summary>Saves copies of the files that are about to change, and returns their folder.</summary>
    private static string SaveOriginals(SurvivingFolder chosen, int epoch)
    {
        var disk = LocalDisk.Instance;
        var originalsFolder = DataFolder.OriginalsOf(chosen.Path, epoch);
        disk.CreateFolder(originalsFolder);
        foreach (var name in _changedFiles)
        {
            // Keep a copy from an earlier, interrupted run, because that one is the original.
            if (
                SmallFile.Read(disk, Path.Combine(chosen.Path, name)) is { } content
                && SmallFile.Read(disk, Path.Combine(originalsFolder, name)) is null
            )
            {
                SmallFile.Replace(disk, Path.Combine(originalsFolder, name), content);
            }
        }

        return originalsFolder;
    }

    private byte[] DescribeAsJson(SurvivingFolder chosen, NodeIdentity identity, DateTimeOffset now)
    {
        var folders = RecoveryReport.Describe(this);
        var note = new RecoveryNote(
            now,
            Product.Version,
            identity.ClusterId,
            identity.Epoch,
            chosen.Path,
            folders,
            Trial!.Skipped
        );
        return System.Text.Encoding.UTF8.GetBytes(OfflineJson.Format(note, OfflineJson.Default.RecoveryNote) + "\n");
    }

    private static string DescribeHistory(SurvivingFolder folder) =>
        folder.HistorySpan is { HasWrites: true } span
            ? $"{folder.Path} has a write from {UnixTime.FromMicroseconds(span.EarliestWriteTime):u}"
            : $"{folder.Path} has no recorded write";
}
