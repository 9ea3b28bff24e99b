using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// One node's access to the folder or bucket of its scheduled backups. It lists, encrypts, stores and removes files,
/// and records in its <see cref="Ledger"/> what the node has there. Two tasks use it at once: the
/// <see cref="BackupScheduler"/> for full backups and increments, and the <see cref="SegmentArchiver"/> for the small
/// files in between.
/// </summary>
/// <remarks>
/// The store may also have files of other nodes, and of earlier clusters with the same name. A file's <c>Prefix</c>
/// identifies the node that wrote it, and <c>_owner</c> has this node's prefix and the name of its history (its cluster
/// and epoch). A listing first reads the store, and then lets <c>ownership</c> select the files that are proven to be
/// of this history. An archive is a store that the whole cluster shares.
/// </remarks>
/// <param name="schedule">Says whether the store is reserved for this history.</param>
/// <param name="ownership">Decides which of the listed files the node may build on and remove.</param>
/// <param name="consensus">Confirms that the replica is up to date.</param>
internal sealed partial class NodeArchive(
    BackupSource source,
    IBackupStore store,
    BackupSchedule schedule,
    BackupJournal journal,
    FileOwnership ownership,
    IConsensus consensus,
    TimeProvider time,
    ILogger log
)
{
    private const int ConcurrentDeletes = 8;

    /// <summary>A locked bucket rejects every delete, so the node stops trying after this many.</summary>
    private const int MaxFailedDeletes = 16;

    /// <summary>
    /// The journal names each failed upload until a listing shows what it left. So that a long outage does not fill
    /// memory, segments wait for a listing after this many.
    /// </summary>
    private const int MaxFailedUploads = 1000;

    /// <summary>
    /// How long a backup waits for this replica to catch up. A new replica may first need a snapshot.
    /// </summary>
    private static readonly TimeSpan _readIndexTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How far back the search for any node's newest file lists at first.</summary>
    private static readonly TimeSpan _firstLookBack = TimeSpan.FromMinutes(15);

    /// <summary>Far longer than any upload takes. Another node's unfinished file of this age is abandoned.</summary>
    private static readonly TimeSpan _maxUploadTime = TimeSpan.FromDays(7);

    private readonly BackupOwner _owner = source.Owner;

    // Has the name of each upload that has run since the last listing began. The listing may show such a file
    // incomplete, so it ignores these names. The ledger learns of them from SaveAsync instead.
    private readonly ConcurrentDictionary<string, bool> _hasUploadEnded = [];

    // Makes the end of an upload and the start of a listing exclude each other.
    private readonly Lock _uploadsGate = new();

    // The uploads that have failed since the last listing.
    private int _failedUploads;

    // Whether the ledger knows what new files build on: after the first listing, or once the newest file is found.
    private volatile bool _wasListed;

    // How many bytes the last backup wrote, even if it failed. The next one estimates its length from that.
    private long _lastBackupBytes;

    /// <summary>The folder's path, or the bucket's URL.</summary>
    public string Location => store.Location;

    public ArchiveLedger Ledger { get; } = new();

    public MisdatedFiles Misdated { get; } = new(store, source.Owner.History);

    /// <summary>Whether the store was listed, and is not the archive of another cluster.</summary>
    public bool IsWritable => _wasListed && !ownership.IsRefused && _failedUploads < MaxFailedUploads;

    /// <summary>How many files the last listing had, not counting one with <c>listsAll</c>.</summary>
    public int ListedFiles { get; private set; }

    /// <summary>Whether the store still lacks the marker file that reserves it for this cluster.</summary>
    public bool LacksMarker => ownership.LacksMarker;

    /// <summary>
    /// Whether <see cref="RefreshAsync"/> would write the marker now. The marker's name has the cluster's random
    /// history id, so a new cluster must first have agreed on that.
    /// </summary>
    public bool CanWriteMarker => ownership.CanWriteMarker;

    /// <summary>Whether a later attempt may succeed after this failure. It also reports corruption.</summary>
    public bool CanRetry(Exception failure) => source.HandleFailure(failure) || failure is AgeKeyFileException;

    /// <summary>Removes unfinished files, lists the history, and updates the ledger.</summary>
    /// <param name="listsAll">Whether old files are needed too. Otherwise an archive is listed only in part.</param>
    /// <returns>
    /// The backups that the node may build on or remove, and each node's newest segment, from the oldest to the newest.
    /// </returns>
    /// <exception cref="IOException">The store failed, or is the archive of another cluster.</exception>
    public async Task<List<ArchivedFile>> RefreshAsync(bool listsAll, CancellationToken token)
    {
        await store.PrepareAsync(_owner, IsAbandoned, token);
        if (!_wasListed && schedule.ArchiveEvery is not null)
        {
            var newest = journal.IsNew ? await NewestOfAnyNodeAsync(token) : await NewestOwnAsync(token);
            if (newest is not null)
            {
                // The first listing may take minutes. Meanwhile, let segments build on the newest file.
                Ledger.ResumeAt(newest.Revision);
                _wasListed = true;
            }
        }

        var archivedBefore = Ledger.ArchivedRevision;

        // Try the recent files first (a null start means all). If they leave any doubt, list all files after all.
        var start = listsAll || !schedule.IsArchive ? null : journal.RecentListing(newestOnly: false);
        var (listing, files) = await ListAsync(start, token);
        if (files is null)
        {
            (listing, files) = await ListAsync(start: null, token);
        }

        // Of the node's segments, "files" has only the newest. If even that is missing, ownership has rejected it, and
        // the older ones with it. Their revisions then don't count as saved.
        var own = files!.FindAll(file => file.Prefix == _owner.Prefix);
        var segmentRevisions = own.Exists(file => file.IsSegment) ? listing.OwnSegments : new RevisionSpans([]);
        Ledger.EndListing(own, segmentRevisions);
        Ledger.CheckLastFile(name => listing.Lacks(name) || listing.Incomplete.Exists(file => file.Name == name));
        ListedFiles = listsAll ? ListedFiles : listing.Count;
        _failedUploads = 0;
        _wasListed = true;
        WarnIfFilesVanished(archivedBefore);

        // Remove the files of unconfirmed uploads, but only once other files have their revisions. Such a file may be
        // complete after all, and the only copy.
        var replaced = listing.Incomplete.Where(file =>
            file.Revision <= Ledger.ArchivedRevision && ownership.IsOfThisHistory(file)
        );
        await RemoveAsync(replaced.ToAsyncEnumerable(), token);
        return files;
    }

    /// <summary>Removes old files, after <see cref="RefreshAsync"/> has listed all.</summary>
    /// <param name="isExpired">Whether a file is no longer needed.</param>
    /// <returns>How many were deleted, and why others stay, if any do.</returns>
    public Task<(int Removed, string? Failure)> RemoveExpiredAsync(
        List<ArchivedFile> files,
        Func<ArchivedFile, bool> isExpired,
        CancellationToken token
    )
    {
        // The segments go first, because in a folder the backups tell which history they are of.
        var segments = store
            .ListAsync(_owner.History, start: null, token)
            .Where(file => file is { IsSegment: true, IsUnreadable: false } && isExpired(file))
            .Where(ownership.IsOfThisHistory);
        var backups = files.Where(file => !file.IsSegment && isExpired(file));
        return RemoveAsync(segments.Concat(backups.ToAsyncEnumerable()), token);
    }

    /// <summary>Stores a backup, encrypted if there are recipients.</summary>
    /// <exception cref="IOException">The store failed.</exception>
    public async Task<ArchivedFile> SaveAsync(PreparedBackup backup, AgeRecipients? recipients, CancellationToken token)
    {
        var name = PreparedBackup.NameOf(backup.Header, isEncrypted: recipients is not null);
        var address = store.AddressOf(_owner.History, name);
        var file = ArchivedFile.Parse(address, _owner.History, bytes: 0)!;
        _hasUploadEnded[name] = false;
        try
        {
            if (schedule.IsArchive)
            {
                await Misdated.MarkIfNeededAsync(file, token);
            }

            journal.Claim(file);

            // The expected length decides the size of an upload's parts, and some servers reject parts of unequal size.
            // ExpectedBytes leaves out the tables without a leader, so also allow for the last backup and half as much
            // again.
            var earlierBytes = file.IsSegment ? 0 : Math.Max(_lastBackupBytes, Ledger.Newest?.Bytes ?? 0);
            var expectedBytes = Math.Max(backup.ExpectedBytes, earlierBytes + (earlierBytes / 2));
            var bytes = await store.WriteAsync(
                address,
                expectedBytes,
                target => backup.WriteAsync(target, recipients, token),
                token
            );
            file = file with { Bytes = bytes };
            journal.Confirm(file);
            Misdated.Add(file);
            lock (_uploadsGate)
            {
                Ledger.Add(file, backup.Header.Index);
                _hasUploadEnded[name] = true;
            }

            return file;
        }
        catch
        {
            Interlocked.Increment(ref _failedUploads);
            _hasUploadEnded[name] = true;
            throw;
        }
        finally
        {
            if (!file.IsSegment)
            {
                _lastBackupBytes = backup.WrittenBytes;
            }
        }
    }

    /// <summary>
    /// Whether nobody writes an unfinished file any more. This node knows which of its own uploads still run. Another
    /// node's file in an archive is judged by its age, because that node may be gone for good.
    /// </summary>
    private bool IsAbandoned(ArchivedFile unfinished) =>
        unfinished.Prefix == _owner.Prefix
            ? _hasUploadEnded.GetValueOrDefault(unfinished.Name, defaultValue: true)
            : schedule.IsArchive
                && unfinished.MayBeOf(_owner.History)
                && time.GetUtcNow() - unfinished.CreatedAt > _maxUploadTime;

    /// <summary>
    /// Finds the node's newest file by a short listing, at the time that the journal gives. Returns null if the file
    /// may be of another history, or if the node has so few segments that the regular listing is as quick.
    /// </summary>
    private async Task<ArchivedFile?> NewestOwnAsync(CancellationToken token)
    {
        if (!journal.HasManySegments || journal.RecentListing(newestOnly: true) is not { } start)
        {
            return null;
        }

        var (_, files) = await ListAsync(start, token);
        return files?.FindLast(file => file.Prefix == _owner.Prefix);
    }

    /// <summary>
    /// Finds the newest file of any node, for a new data folder, whose journal does not know when that was written. It
    /// lists ever further back until it finds a file. Returns null if the files may be of another history, or if the
    /// store is so small that the regular listing is as quick.
    /// </summary>
    private async Task<ArchivedFile?> NewestOfAnyNodeAsync(CancellationToken token)
    {
        foreach (var start in ListingStart.Widening(time.GetUtcNow(), _firstLookBack))
        {
            var files = (await ListFilesAsync(start, token)).Files();
            // No old file was left out, so the store is small.
            if (!start.HasSkipped)
            {
                return null;
            }

            if (files.Count > 0)
            {
                if (!await ownership.MayContinueAsync(files, WaitForReadIndexAsync, token))
                {
                    return null;
                }

                journal.BeginEarly();
                return files[^1];
            }
        }

        return null;
    }

    /// <summary>Lists files, and selects those that are complete and of this history.</summary>
    /// <returns>
    /// <c>Files</c> is null if the recent files are not enough to decide, so that all must be listed.
    /// </returns>
    private async Task<(NodeListing Listing, List<ArchivedFile>? Files)> ListAsync(
        ListingStart? start,
        CancellationToken token
    )
    {
        var listing = await ListFilesAsync(start, token);
        var files = await ownership.SelectOwnAsync(listing, WaitForReadIndexAsync, token);
        files?.RemoveAll(listing.Incomplete.Contains);
        return (listing, files);
    }

    private async Task<NodeListing> ListFilesAsync(ListingStart? start, CancellationToken token)
    {
        lock (_uploadsGate)
        {
            Ledger.BeginListing();
            foreach (var (name, _) in _hasUploadEnded.Where(upload => upload.Value))
            {
                _hasUploadEnded.TryRemove(name, out _);
            }
        }

        var listing = new NodeListing(_owner.Prefix, journal, start);
        await foreach (var file in store.ListAsync(_owner.History, start, token))
        {
            if (!file.IsUnreadable && !(file.Prefix == _owner.Prefix && _hasUploadEnded.ContainsKey(file.Name)))
            {
                listing.Add(file);
                Misdated.Add(file);
            }
        }

        return listing;
    }

    /// <summary>Deletes files. A failure is only a warning, because no backup depends on it.</summary>
    private async Task<(int Removed, string? Failure)> RemoveAsync(
        IAsyncEnumerable<ArchivedFile> files,
        CancellationToken token
    )
    {
        var removed = 0;
        var failures = new ConcurrentQueue<string>();
        await foreach (var batch in files.Chunk(ConcurrentDeletes).WithCancellation(token))
        {
            await Task.WhenAll(batch.Select(DeleteAsync));
            if (failures.Count >= MaxFailedDeletes)
            {
                break;
            }
        }

        if (failures.TryPeek(out var reason))
        {
            LogNotRemoved(log, Location, reason);
        }

        return (removed, reason);

        async Task DeleteAsync(ArchivedFile file)
        {
            try
            {
                await store.DeleteAsync(file, token);
                Interlocked.Increment(ref removed);
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                failures.Enqueue(OneLine.Of(failed));
            }
        }
    }

    /// <summary>Waits until this replica has every write acknowledged so far, as a backup must.</summary>
    /// <exception cref="IOException">That can't be confirmed.</exception>
    public async Task WaitForReadIndexAsync(CancellationToken token)
    {
        if (consensus.Leadership.IsRebuilding)
        {
            throw new IOException("this node is being rebuilt from the other members, and has no complete replica yet");
        }

        using var limit = new CancellationTokenSource(_readIndexTimeout, time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, token);
        try
        {
            var readIndex = await ReadBarrier.WaitAsync(consensus, expiry.Token);
            token.ThrowIfCancellationRequested();
            if (readIndex is null)
            {
                throw new IOException(
                    "no leader could be confirmed, so it is unknown whether this replica has all acknowledged writes"
                );
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new IOException("this replica is behind the leader, and did not catch up in time");
        }
    }

    /// <summary>Warns if a reserved store no longer restores the revision that it did before a listing.</summary>
    private void WarnIfFilesVanished(long? archivedBefore)
    {
        if (!schedule.IsExclusive || archivedBefore is not { } before)
        {
            return;
        }

        if (Ledger.ArchivedRevision is not { } now || now < before)
        {
            LogLost(log, Location, before);
        }
    }

    [LoggerMessage(
        1703,
        LogLevel.Warning,
        "old backups could not be removed from {Location}, and stay until the next full backup: {Reason}"
    )]
    private static partial void LogNotRemoved(ILogger log, string location, string reason);

    [LoggerMessage(
        1708,
        LogLevel.Warning,
        "backup files have disappeared from {Location}, so this node's backups no longer reach revision {Revision}: "
            + "the node will back up the missing data again"
    )]
    private static partial void LogLost(ILogger log, string location, long revision);
}
