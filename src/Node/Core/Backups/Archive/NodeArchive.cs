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

    /// <summary>
    /// How long a backup waits for this replica to catch up. A new replica may first need a snapshot.
    /// </summary>
    private static readonly TimeSpan _readIndexTimeout = TimeSpan.FromSeconds(30);

    private readonly BackupOwner _owner = source.Owner;
    private readonly ConcurrentDictionary<string, bool> _beingWritten = [];
    private ArchivedFile? _foreignFile;
    private volatile bool _isWritable;
    private volatile bool _hasMarker;

    /// <summary>The folder's path, or the bucket's URL.</summary>
    public string Location => store.Location;

    /// <summary>What the node has there.</summary>
    public ArchiveLedger Ledger { get; } = new();

    /// <summary>Whether the store was listed, and has no other cluster's files under this history's name.</summary>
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
    /// <returns>The files of all nodes, from the oldest to the newest.</returns>
    /// <exception cref="IOException">The store failed, or has files of another cluster under this name.</exception>
    public async Task<List<ArchivedFile>> RefreshAsync(CancellationToken token)
    {
        await store
            .PrepareAsync(_owner, file => file.Prefix == _owner.Prefix && !_beingWritten.ContainsKey(file.Name), token)
            .ConfigureAwait(false);
        Ledger.BeginListing();
        var listed = await store.ListAsync(_owner.History, token).ConfigureAwait(false);
        var files = ArchivedFile.InOrder(listed.Where(file => !file.IsUnreadable));
        await CheckOwnerAsync(files, token).ConfigureAwait(false);
        Ledger.EndListing(files.FindAll(file => file.Prefix == _owner.Prefix));
        _isWritable = true;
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
            Ledger.Add(file);
            return file;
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
    /// A cluster that starts again on empty disks has the same id as before. It must neither mix its files with the
    /// earlier cluster's, nor remove those, because they may be all that is left.
    /// </summary>
    private async Task CheckOwnerAsync(List<ArchivedFile> files, CancellationToken token)
    {
        var markers = await store.ListMarkersAsync(_owner.History, token).ConfigureAwait(false);
        _hasMarker = markers.Contains(OwnerMarker.NameOf(consensus.HistoryId));
        var mustWrite = CanRecordOwner;
        if (mustWrite || markers.Count > (_hasMarker ? 1 : 0))
        {
            // The history id comes with the log, so this replica may not have it yet.
            await WaitForReadIndexAsync(token).ConfigureAwait(false);
        }

        var own = OwnerMarker.NameOf(consensus.HistoryId);
        foreach (var other in markers.Where(marker => marker != own))
        {
            if (files.Count > 0)
            {
                throw Refuse(files[^1]);
            }

            // The earlier cluster's backups were moved away.
            await store.DeleteMarkerAsync(_owner.History, other, token).ConfigureAwait(false);
        }

        await CheckRevisionsAsync(files, token).ConfigureAwait(false);
        if (mustWrite)
        {
            await store.WriteMarkerAsync(_owner.History, own, token).ConfigureAwait(false);
            _hasMarker = true;
        }
    }

    /// <summary>Without a marker, only a revision that this cluster has not reached shows a foreign file.</summary>
    private async Task CheckRevisionsAsync(List<ArchivedFile> files, CancellationToken token)
    {
        // The verdict stays while the file does, also after the new cluster has passed its revision.
        _foreignFile = files.Find(file => file.Address == _foreignFile?.Address);
        if (_foreignFile is null && files is [.., var newest] && newest.Revision > source.Revision)
        {
            await WaitForReadIndexAsync(token).ConfigureAwait(false);
            _foreignFile = newest.Revision > source.Revision ? newest : null;
        }

        if (_foreignFile is not null)
        {
            throw Refuse(_foreignFile);
        }
    }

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
}
