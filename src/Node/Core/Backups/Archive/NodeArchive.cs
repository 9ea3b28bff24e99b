using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// One node's access to the folder or bucket of its scheduled backups. It lists, encrypts, stores and removes files,
/// and records in its <see cref="Ledger"/> what the node has there. Two tasks use it at once: the
/// <see cref="BackupScheduler"/> for full backups and increments, and the <see cref="SegmentArchiver"/> for the small
/// files in between.
/// </summary>
/// <param name="source">Has the node's name and its history.</param>
/// <param name="store">The folder or bucket.</param>
/// <param name="schedule">Says whether the store is reserved for this history.</param>
/// <param name="ownership">Decides which of the listed files the node may build on and remove.</param>
/// <param name="consensus">Confirms that the replica is up to date.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The log.</param>
internal sealed partial class NodeArchive(
    BackupSource source,
    IBackupStore store,
    BackupSchedule schedule,
    FileOwnership ownership,
    IConsensus consensus,
    TimeProvider time,
    ILogger log
)
{
    private const int ConcurrentDeletes = 8;

    /// <summary>A locked bucket rejects every delete, so the node stops trying after this many.</summary>
    private const int MaxFailedDeletes = 16;

    /// <summary>How many names of failed uploads are remembered, so that a long outage does not fill memory.</summary>
    private const int MaxFailedUploads = 1000;

    /// <summary>
    /// How long a backup waits for this replica to catch up. A new replica may first need a snapshot.
    /// </summary>
    private static readonly TimeSpan _readIndexTimeout = TimeSpan.FromSeconds(30);

    private readonly BackupOwner _owner = source.Owner;

    // The names of the files that are being written now (a set), and of those whose upload has failed.
    private readonly ConcurrentDictionary<string, bool> _beingWritten = [];
    private readonly ConcurrentQueue<string> _failedUploads = [];
    private volatile bool _wasListed;

    /// <summary>The folder's path, or the bucket's URL.</summary>
    public string Location => store.Location;

    /// <summary>What the node has there.</summary>
    public ArchiveLedger Ledger { get; } = new();

    /// <summary>Whether the store was listed, and is not the archive of another cluster.</summary>
    public bool IsWritable => _wasListed && !ownership.IsRefused;

    /// <summary>Whether the store still lacks the marker file that reserves it for this cluster.</summary>
    public bool LacksMarker => ownership.LacksMarker;

    /// <summary>
    /// Whether <see cref="RefreshAsync"/> would write the marker now. The marker's name has the cluster's random
    /// history id, so a new cluster must first have agreed on that.
    /// </summary>
    public bool CanWriteMarker => ownership.CanWriteMarker;

    /// <summary>
    /// Whether a later attempt may succeed after this failure. A failure of the node's own rows, other than a full
    /// disk, also ends the node here.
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
    /// <returns>The files that the node may build on or remove, from the oldest to the newest.</returns>
    /// <exception cref="IOException">The store failed, or is the archive of another cluster.</exception>
    public async Task<List<ArchivedFile>> RefreshAsync(CancellationToken token)
    {
        await store
            .PrepareAsync(_owner, file => file.Prefix == _owner.Prefix && !_beingWritten.ContainsKey(file.Name), token)
            .ConfigureAwait(false);
        var archivedBefore = Ledger.ArchivedRevision;
        Ledger.BeginListing();
        var listed = await store.ListAsync(_owner.History, token).ConfigureAwait(false);

        // Some servers list an object of which they have only a part, during its upload or after that has failed.
        var files = ArchivedFile.InOrder(
            listed.Where(file => !file.IsUnreadable && !_beingWritten.ContainsKey(file.Name))
        );
        var failedUploads = _failedUploads.ToHashSet();
        var partial = files.FindAll(file => failedUploads.Contains(file.Name));
        files.RemoveAll(file => failedUploads.Contains(file.Name));

        // Leave out the files that may be of another cluster. Of the rest, the ledger gets those that this node wrote.
        files = await ownership.SelectOwnAsync(files, WaitForReadIndexAsync, token).ConfigureAwait(false);
        Ledger.EndListing(files.FindAll(file => file.Prefix == _owner.Prefix));
        _wasListed = true;
        WarnIfFilesVanished(archivedBefore);
        await RemoveAsync(partial, token).ConfigureAwait(false);
        return files;
    }

    /// <summary>Stores a backup, encrypted if there are recipients.</summary>
    /// <exception cref="IOException">The store failed.</exception>
    public async Task<ArchivedFile> SaveAsync(PreparedBackup backup, AgeRecipients? recipients, CancellationToken token)
    {
        var name = PreparedBackup.NameOf(backup.Header, isEncrypted: recipients is not null);
        var address = store.AddressOf(_owner.History, name);

        // Record the file as this node's before it exists, so that the node still knows it after a crash.
        ownership.Claim(name);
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

    [LoggerMessage(1703, LogLevel.Warning, "{Count} old backups stay in {Location} until the next full one: {Reason}")]
    private static partial void LogNotRemoved(ILogger log, int count, string location, string reason);

    [LoggerMessage(
        1708,
        LogLevel.Warning,
        "files have vanished from {Location}, so this node's no longer reach revision {Revision}: it saves that again"
    )]
    private static partial void LogLost(ILogger log, string location, long revision);
}
