using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// One node's access to its folder or bucket, shared by <see cref="BackupScheduler"/> and
/// <see cref="SegmentArchiver"/>. It lists, encrypts, stores and removes files, and maintains the ledger.
/// </summary>
internal sealed partial class NodeArchive(
    BackupSource source,
    IBackupStore store,
    bool recordsOwner,
    IConsensus consensus,
    TimeProvider time,
    ILogger log
)
{
    private const int ConcurrentDeletes = 8;

    /// <summary>A locked bucket rejects every delete, so the node stops trying after this many.</summary>
    private const int MaxFailedDeletes = 16;

    private const int MaxFailedUploads = 1000;

    /// <summary>
    /// How long a backup waits for this replica to catch up. A new replica may first need a snapshot.
    /// </summary>
    private static readonly TimeSpan _readIndexTimeout = TimeSpan.FromSeconds(30);

    private readonly BackupOwner _owner = source.Owner;
    private readonly ConcurrentDictionary<string, bool> _beingWritten = [];
    private readonly ConcurrentQueue<string> _failedUploads = [];
    private readonly HashSet<string> _foreignFiles = [];
    private volatile bool _isWritable;
    private volatile bool _hasMarker;

    /// <summary>The folder's path, or the bucket's URL.</summary>
    public string Location => store.Location;

    /// <summary>What the node has there.</summary>
    public ArchiveLedger Ledger { get; } = new();

    /// <summary>Whether the store was listed, and is not the archive of another cluster.</summary>
    public bool IsWritable => _isWritable;

    /// <summary>Whether the store should have this cluster's <see cref="OwnerMarker"/>, and has none yet.</summary>
    public bool LacksOwner => recordsOwner && !_hasMarker;

    /// <summary>
    /// Whether <see cref="RefreshAsync"/> would write the marker. That waits until the history id is final.
    /// </summary>
    public bool CanRecordOwner => LacksOwner && source.FinalHistoryId is not null;

    /// <summary>
    /// Whether a later attempt may succeed after this failure. A failure of the node's own store ends the node.
    /// </summary>
    public bool CanRetry(Exception failure)
    {
        if (failure is StorageException { Fault: not StorageFault.DiskFull } fatal)
        {
            consensus.Fail(fatal);
            return false;
        }

        return failure is IOException or UnauthorizedAccessException or StorageException or AgeKeyFileException;
    }

    /// <summary>Removes unfinished files, lists the history, and updates the ledger.</summary>
    /// <returns>The files of all nodes of this cluster, from the oldest to the newest.</returns>
    /// <exception cref="IOException">The store failed, or is the archive of another cluster.</exception>
    public async Task<List<ArchivedFile>> RefreshAsync(CancellationToken token)
    {
        await store
            .PrepareAsync(_owner, file => file.Prefix == _owner.Prefix && !_beingWritten.ContainsKey(file.Name), token)
            .ConfigureAwait(false);
        var archived = Ledger.ArchivedRevision;
        Ledger.BeginListing();
        var listed = await store.ListAsync(_owner.History, token).ConfigureAwait(false);
        // Some servers list an object of which they have only a part, during its upload or after that has failed.
        var files = ArchivedFile.InOrder(
            listed.Where(file => !file.IsUnreadable && !_beingWritten.ContainsKey(file.Name))
        );
        var failedUploads = _failedUploads.ToHashSet();
        var doubtful = files.FindAll(file => failedUploads.Contains(file.Name));
        files.RemoveAll(file => failedUploads.Contains(file.Name));
        await ExcludeForeignAsync(files, token).ConfigureAwait(false);
        Ledger.EndListing(files.FindAll(file => file.Prefix == _owner.Prefix));
        _isWritable = true;
        if (recordsOwner && archived > (Ledger.ArchivedRevision ?? -1))
        {
            LogLost(log, Location, archived.Value);
        }

        await RemoveAsync(doubtful, token).ConfigureAwait(false);
        return files;
    }

    /// <summary>Stores a backup, encrypted if there are recipients.</summary>
    /// <exception cref="IOException">The store failed.</exception>
    public async Task<ArchivedFile> SaveAsync(PreparedBackup backup, AgeRecipients? recipients, CancellationToken token)
    {
        var name = PreparedBackup.NameOf(backup.Header, isEncrypted: recipients is not null);
        var address = store.AddressOf(_owner.History, name);
        _beingWritten[name] = true;
        try
        {
            var bytes = await store.WriteAsync(address, backup.ExpectedBytes, WriteAsync, token).ConfigureAwait(false);
            var file = ArchivedFile.Parse(address, _owner.History, bytes)!;
            Ledger.Add(file, backup.Header.Index);
            return file;
        }
        catch (IOException)
        {
            _failedUploads.Enqueue(name);
            if (_failedUploads.Count > MaxFailedUploads)
            {
                _failedUploads.TryDequeue(out _);
            }

            throw;
        }
        finally
        {
            _beingWritten.TryRemove(name, out _);
        }

        async Task WriteAsync(Stream target)
        {
            if (recipients is null)
            {
                await backup.WriteAsync(target, token).ConfigureAwait(false);
                return;
            }

            await using var encrypted = new AgeWriteStream(target, recipients);
            await backup.WriteAsync(encrypted, token).ConfigureAwait(false);
            await encrypted.CompleteAsync(token).ConfigureAwait(false);
        }
    }

    /// <summary>Deletes files. A failure is only a warning, because no backup depends on it.</summary>
    /// <returns>How many were deleted.</returns>
    public async Task<int> RemoveAsync(List<ArchivedFile> files, CancellationToken token)
    {
        var removed = 0;
        var failures = new ConcurrentQueue<string>();
        foreach (var batch in files.Chunk(ConcurrentDeletes).TakeWhile(_ => failures.Count < MaxFailedDeletes))
        {
            await Task.WhenAll(batch.Select(DeleteAsync)).ConfigureAwait(false);
        }

        if (failures.TryPeek(out var reason))
        {
            LogNotRemoved(log, files.Count - removed, Location, reason);
        }

        return removed;

        async Task DeleteAsync(ArchivedFile file)
        {
            try
            {
                await store.DeleteAsync(file, token).ConfigureAwait(false);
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
            throw new IOException("this node is being rebuilt from the others: it has no complete replica yet");
        }

        using var limit = new CancellationTokenSource(_readIndexTimeout, time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, token);
        try
        {
            var readIndex = await ReadBarrier.WaitAsync(consensus, expiry.Token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
            if (readIndex is null)
            {
                throw new IOException(
                    "no leader could be confirmed, so it is unknown whether this replica has all that was acknowledged"
                );
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new IOException("this replica lacks what the leader has, and did not catch up in time");
        }
    }

    /// <summary>
    /// A cluster that starts again on empty disks has the same cluster id as before. It must neither build on the
    /// earlier cluster's files, nor remove them, because they may be all that is left. It works beside them where
    /// headers tell the two apart. A store that records its owner has only names for that, and is refused.
    /// </summary>
    private async Task ExcludeForeignAsync(List<ArchivedFile> files, CancellationToken token)
    {
        var markers = await store.ListMarkersAsync(_owner.History, token).ConfigureAwait(false);
        _hasMarker = markers.Contains(OwnerMarker.NameOf(consensus.HistoryId));
        var mustWrite = CanRecordOwner;
        if (
            mustWrite
            || markers.Count > (_hasMarker ? 1 : 0)
            || files.Exists(file => IsAhead(file) || HasOtherId(file))
        )
        {
            // The history id and the revisions come with the log, so this replica may not have them yet.
            await WaitForReadIndexAsync(token).ConfigureAwait(false);
        }

        var own = OwnerMarker.NameOf(consensus.HistoryId);
        foreach (var other in markers.Where(marker => marker != own))
        {
            if (!recordsOwner)
            {
                files.RemoveAll(file => file.HistoryId is null);
                break;
            }

            if (files.Count > 0)
            {
                throw Refuse(files[^1]);
            }

            // The earlier cluster's backups were moved away.
            await store.DeleteMarkerAsync(_owner.History, other, token).ConfigureAwait(false);
        }

        files.RemoveAll(HasOtherId);
        ExcludeByRevision(files);
        if (mustWrite)
        {
            await store.WriteMarkerAsync(_owner.History, own, token).ConfigureAwait(false);
            _hasMarker = true;
        }
    }

    /// <summary>If the ids are equal or unknown, only a revision that is not reached yet shows foreign files.</summary>
    private void ExcludeByRevision(List<ArchivedFile> files)
    {
        // The verdict stays while the files do, also after the new cluster has passed their revisions.
        var lastAhead = files
            .Where(file => IsAhead(file) && !_foreignFiles.Contains(file.Address))
            .MaxBy(file => file.CreatedAt);
        _foreignFiles.UnionWith(
            files.Where(file => file.CreatedAt <= lastAhead?.CreatedAt).Select(file => file.Address)
        );
        if (recordsOwner && files.FindLast(file => _foreignFiles.Contains(file.Address)) is { } foreign)
        {
            throw Refuse(foreign);
        }

        files.RemoveAll(file => _foreignFiles.Contains(file.Address));
    }

    private bool IsAhead(ArchivedFile file) => file.Revision > source.Revision;

    /// <summary>
    /// A file from before the cluster drew its id has another one. It still counts if the cluster owns the store, or if
    /// this process wrote it.
    /// </summary>
    private bool HasOtherId(ArchivedFile file) =>
        file.HistoryId is { } id
        && !(recordsOwner && id == _owner.ClusterId)
        && id != (source.FinalHistoryId ?? _owner.ClusterId)
        && !Ledger.HasWritten(file);

    private IOException Refuse(ArchivedFile foreign)
    {
        _isWritable = false;
        return new IOException(
            $"{foreign.Address} is of an earlier cluster with the same name and id: restore that cluster, "
                + "move its files away, or choose another place for the backups"
        );
    }

    [LoggerMessage(1703, LogLevel.Warning, "{Count} old backups stay in {Location} until the next full one: {Reason}")]
    private static partial void LogNotRemoved(ILogger log, int count, string location, string reason);

    [LoggerMessage(
        1708,
        LogLevel.Warning,
        "files have vanished from {Location}, so this node's no longer reach revision {Revision}: it saves that again"
    )]
    private static partial void LogLost(ILogger log, string location, long revision);
}
