using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Decides which files in its backup folder or bucket a node may build on and remove: only those that are proven to be
/// of its own history.
/// </summary>
/// <remarks>
/// A history is one sequence of writes, and a file's name does not prove which one it has. For example, a node makes
/// backups at the revisions 100 and 200. Then the cluster's disks are replaced by copies from revision 150, and it
/// writes other revisions from there: the history has forked. The two backups may be all that is left of the lost
/// writes, so the node must neither remove them nor build on them.
/// <para>
/// The node's journal records a verdict for each file. <c>Own</c> means that the node wrote it in its present history.
/// The backup at 200 is ahead of the cluster, which proves it <c>Foreign</c>. The one at 100 becomes <c>Unproven</c>,
/// and is left alone too. Other nodes' files get no verdict as long as they have the cluster's history id, a random
/// number that each new cluster draws.
/// </para>
/// <para>
/// An exclusive store (an archive, or an encrypted folder) is reserved for one cluster by a marker: an empty file whose
/// name has the history id. The marker stands in for the ids in headers that the node can't read. If such a store has
/// foreign files, the node refuses to write there. In a plain folder it starts again with a full backup.
/// </para>
/// </remarks>
/// <param name="schedule">Says whether the store is an archive, and whether it is encrypted.</param>
/// <param name="consensus">Has the history id.</param>
internal sealed partial class FileOwnership(
    BackupSource source,
    IBackupStore store,
    BackupSchedule schedule,
    BackupJournal journal,
    IConsensus consensus,
    ILogger log
)
{
    private readonly BackupOwner _owner = source.Owner;
    private volatile bool _hasMarker;
    private volatile bool _isRefused;

    /// <summary>Whether the store has files of another history, beside which this node must not write.</summary>
    public bool IsRefused => _isRefused;

    /// <summary>Whether the store should have this cluster's marker, and has none yet.</summary>
    public bool LacksMarker => schedule.IsExclusive && !_hasMarker;

    /// <summary>Whether <see cref="SelectOwnAsync"/> would write the marker. It needs the final history id.</summary>
    public bool CanWriteMarker => LacksMarker && source.FinalHistoryId is not null;

    private string HistoryId => consensus.HistoryId.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Selects the files of a listing that are proven to be of this node's history.</summary>
    /// <param name="catchUpAsync">Waits until this replica has every write that was acknowledged so far.</param>
    /// <returns>
    /// Null if the listing has only the recent files, and those are not enough to decide. The caller must then list all
    /// files.
    /// </returns>
    /// <exception cref="IOException">The store failed, or is the archive of another history.</exception>
    public async Task<List<ArchivedFile>?> SelectOwnAsync(
        NodeListing listing,
        Func<CancellationToken, Task> catchUpAsync,
        CancellationToken token
    )
    {
        // In a plain folder, a node ignores the files of other nodes.
        var files = listing.Files().FindAll(file => schedule.IsExclusive || HasNodeName(file));

        // 1. If anything is in doubt, catch up first. The history id and the revisions come with the log, so a replica
        // that is behind would misjudge the files.
        var markers = await store.ListMarkersAsync(_owner.History, token);
        _hasMarker = markers.Contains(OwnerMarker.NameOf(consensus.HistoryId));
        var mustWriteMarker = CanWriteMarker;
        var hasOtherMarker = markers.Count > (_hasMarker ? 1 : 0);
        if (mustWriteMarker || hasOtherMarker || files.Exists(IsInDoubt))
        {
            await catchUpAsync(token);
        }

        // 2. Check the markers again, because catching up may have changed the history id.
        var ownMarker = OwnerMarker.NameOf(consensus.HistoryId);
        _hasMarker = markers.Contains(ownMarker);
        var otherMarkers = markers.FindAll(marker => marker != ownMarker);
        if (!listing.IsWhole)
        {
            // Only the recent files were listed. At any sign of another history, the steps below need all files.
            var needsAllFiles =
                mustWriteMarker || _isRefused || otherMarkers.Count > 0 || files.Exists(MayBeOfOtherHistory);
            if (needsAllFiles)
            {
                return null;
            }

            // No verdict changes, so the journal only forgets the files that are gone.
            journal.Update(changes: new Dictionary<ArchivedFile, FileVerdict>(), isGone: listing.Lacks);
            return files.FindAll(IsOfThisHistory);
        }

        if (schedule.IsExclusive)
        {
            await RemoveOtherMarkersAsync(otherMarkers, files, token);
        }

        // 3. Record the verdicts. A file whose header was not read is judged by the markers. A cluster that has drawn
        // no history id uses its cluster id instead, and needs no marker for this.
        var isStoreOfThisHistory = otherMarkers.Count == 0 && (_hasMarker || HistoryId == _owner.ClusterId);
        bool HasHistoryId(ArchivedFile file) => file.HistoryId is { } id ? id == HistoryId : isStoreOfThisHistory;

        // A file of another history is a danger only if a restore could confuse it with this node's own.
        var lookalikes = LookalikesIn(files);
        RecordVerdicts(listing, files, lookalikes, HasHistoryId);

        // 4. If there are foreign files, refuse the store, or label the next files so that a restore tells them apart.
        // Then write the marker if that is due.
        KeepApartFrom(lookalikes.FindLast(file => VerdictOf(file) == FileVerdict.Foreign), files);
        if (mustWriteMarker && !_hasMarker)
        {
            await store.WriteMarkerAsync(_owner.History, ownMarker, token);
            _hasMarker = true;
        }

        _isRefused = false;
        return files.FindAll(IsOfThisHistory);
    }

    /// <summary>
    /// Whether a node with a new journal may write segments before it has judged all files. Two things must hold: the
    /// store has only this cluster's marker, and none of the nodes' newest files is proven to be foreign. This records
    /// nothing in the journal.
    /// </summary>
    public async Task<bool> MayContinueAsync(
        List<ArchivedFile> newest,
        Func<CancellationToken, Task> catchUpAsync,
        CancellationToken token
    )
    {
        var markers = await store.ListMarkersAsync(_owner.History, token);
        await catchUpAsync(token);
        _hasMarker = markers.Contains(OwnerMarker.NameOf(consensus.HistoryId));
        return _hasMarker && markers.Count == 1 && !newest.Exists(IsNewlyProvenForeign);
    }

    /// <summary>
    /// Whether the node may build on a file and remove it. This is valid after <see cref="SelectOwnAsync"/> has judged
    /// a whole listing. A file that has no verdict even then is either one of the node's old segments, which the
    /// journal no longer names, or another node's file with the right history id.
    /// </summary>
    public bool IsOfThisHistory(ArchivedFile file) => VerdictOf(file) is FileVerdict.Own or null;

    private FileVerdict? VerdictOf(ArchivedFile file) => journal.VerdictOf(file);

    private bool MayBeOfOtherHistory(ArchivedFile file) =>
        IsNewlyProvenForeign(file) || (HasNodeName(file) && VerdictOf(file) is null);

    private bool HasNodeName(ArchivedFile file) => file.Prefix == _owner.Prefix;

    private bool IsInDoubt(ArchivedFile file) => VerdictOf(file) is null || IsNewlyProvenForeign(file);

    /// <summary>Whether a file has a revision that this cluster has not reached.</summary>
    private bool IsAhead(ArchivedFile file) => file.Revision > source.Revision;

    /// <summary>
    /// Whether a file had its revision before this cluster did, as when the file has revision 200 at 10:00, and the
    /// cluster made 200 at 11:00. Both times are from the log, so a node's wrong clock can't cause that.
    /// </summary>
    private bool PredatesItsRevision(ArchivedFile file) =>
        file.HistoryTime is { } time && time < source.TimeOfRevision(file.Revision);

    /// <summary>Whether a file that the journal lacks, or has as this node's own, can't be of this history.</summary>
    private bool IsNewlyProvenForeign(ArchivedFile file) =>
        VerdictOf(file) switch
        {
            null => IsAhead(file) || PredatesItsRevision(file),
            FileVerdict.Own => IsAhead(file),
            _ => false,
        };

    /// <summary>Takes over the store of another cluster, but only after its backups have been moved away.</summary>
    private async Task RemoveOtherMarkersAsync(List<string> markers, List<ArchivedFile> files, CancellationToken token)
    {
        if (markers.Count > 0 && files.Count > 0)
        {
            throw Refuse(files[^1]);
        }

        foreach (var marker in markers)
        {
            await store.DeleteMarkerAsync(_owner.History, marker, token);
        }
    }

    /// <summary>
    /// The lookalikes: the files that a restore would take for one history with this node's. A restore tells
    /// unencrypted files in a folder apart by the history ids in their headers. For all others it has only their names.
    /// </summary>
    private List<ArchivedFile> LookalikesIn(List<ArchivedFile> files)
    {
        // The node's older files may have another id, if it wrote them before the cluster drew its history id.
        var ownIds = files
            .Where(file => VerdictOf(file) == FileVerdict.Own)
            .Select(file => file.HistoryId)
            .Append(HistoryId)
            .ToHashSet();
        return files.FindAll(file =>
            schedule.Encryption is not null || file.HistoryId is null || ownIds.Contains(file.HistoryId)
        );
    }

    /// <summary>Gives a verdict to the files that the journal lacks, and corrects those that were wrong.</summary>
    private void RecordVerdicts(
        NodeListing listing,
        List<ArchivedFile> files,
        List<ArchivedFile> lookalikes,
        Func<ArchivedFile, bool> hasHistoryId
    )
    {
        var hasJournal = !journal.IsNew;
        var changes = JudgeUnknownFiles(files, hasHistoryId, hasJournal);
        var wasRolledBack = hasJournal && HasForgottenNewestFiles(files, lookalikes);
        var foreign = lookalikes.FindAll(IsNewlyProvenForeign);
        if (wasRolledBack || foreign.Count > 0)
        {
            // The history has forked, and the other side builds on the earlier files too. So the node gives up all of
            // them, and starts again with a full backup.
            foreach (var file in files.Where(IsOfThisHistory))
            {
                changes[file] = FileVerdict.Unproven;
            }

            foreign.ForEach(file => changes[file] = FileVerdict.Foreign);
        }

        journal.Update(changes, listing.Lacks);
        WarnOfFilesLeftAlone(files, changes);
    }

    /// <summary>
    /// The verdicts on the files that the journal lacks. Other nodes' files with the right id get none.
    /// </summary>
    private Dictionary<ArchivedFile, FileVerdict> JudgeUnknownFiles(
        List<ArchivedFile> files,
        Func<ArchivedFile, bool> hasHistoryId,
        bool hasJournal
    )
    {
        var verdicts = new Dictionary<ArchivedFile, FileVerdict>();
        foreach (var file in files.Where(file => VerdictOf(file) is null))
        {
            if (!hasHistoryId(file))
            {
                verdicts[file] = FileVerdict.Unproven;
            }
            else if (HasNodeName(file))
            {
                // The id is proof enough only for a node without a journal: one that was just upgraded, or rebuilt on
                // an empty disk.
                verdicts[file] = hasJournal ? FileVerdict.Unproven : FileVerdict.Own;
            }
        }

        return verdicts;
    }

    /// <summary>
    /// Whether the journal lacks a file with this node's name that is at least as new as all that it has. Then the data
    /// folder, with the journal, was replaced by an old copy.
    /// </summary>
    private bool HasForgottenNewestFiles(List<ArchivedFile> files, List<ArchivedFile> lookalikes)
    {
        var newestOwn = files.FindLast(file => VerdictOf(file) == FileVerdict.Own)?.Revision;
        return lookalikes.Exists(file => HasNodeName(file) && VerdictOf(file) is null && file.Revision >= newestOwn);
    }

    /// <summary>Warns of the files with this node's name that have just got another verdict than <c>Own</c>.</summary>
    private void WarnOfFilesLeftAlone(List<ArchivedFile> files, Dictionary<ArchivedFile, FileVerdict> changes)
    {
        var leftAlone = files.FindAll(file =>
            HasNodeName(file) && changes.GetValueOrDefault(file, FileVerdict.Own) != FileVerdict.Own
        );
        if (leftAlone.Count > 0)
        {
            LogLeftAlone(log, leftAlone[^1].Address);
        }
    }

    /// <summary>
    /// Makes sure that no restore mixes this node's next files with a foreign one. An exclusive store is refused. In a
    /// plain folder, the next files get a branch name in their headers, by which a restore tells them apart.
    /// </summary>
    /// <param name="foreign">The newest foreign file that looks like this node's; null for none.</param>
    private void KeepApartFrom(ArchivedFile? foreign, List<ArchivedFile> files)
    {
        if (foreign is not null && schedule.IsExclusive)
        {
            throw Refuse(foreign);
        }

        // The name is derived from the foreign file's, so it is the same after a restart. After a second rollback, the
        // branch of the first one has that name already.
        var name = foreign is null ? null : NameFrom(foreign.Name);
        while (
            name is not null
            && files.Exists(file => file.HistoryId == HistoryIds.OfBranch(name) && !IsOfThisHistory(file))
        )
        {
            name = NameFrom(name);
        }

        source.Branch = name;

        static string NameFrom(string text) =>
            Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 4));
    }

    private IOException Refuse(ArchivedFile foreign)
    {
        _isRefused = true;
        return new IOException(
            $"{foreign.Address} is from an earlier cluster with the same name and id, or has writes that this cluster "
                + "has lost: restore it, move those files away, or choose another location for the backups"
        );
    }

    [LoggerMessage(
        1709,
        LogLevel.Warning,
        "the backups with this node's name, up to {File}, may be from another incarnation of the cluster (another "
            + "history): the node neither builds on them nor removes them, so remove them yourself when they are no "
            + "longer needed"
    )]
    private static partial void LogLeftAlone(ILogger log, string file);
}
