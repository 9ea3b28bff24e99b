using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Reads the backups that follow a restore's target, to show <see cref="RestoredAccess"/> the later tokens, roles and
/// issuers. It follows the incremental backups and segments, and crosses a gap by the newest full backup.
/// </summary>
/// <remarks>
/// A file that is corrupt or withheld must not prevent a restore, so it only limits what is known. An outage of the
/// bucket or the disk fails the restore, because another attempt can know more.
/// </remarks>
/// <param name="scratch">Where a full backup is unpacked for a moment.</param>
internal sealed class LaterBackups(RestoredAccess access, string scratch, Action<string> warn)
{
    /// <summary>Behind a gap, thousands of segments may be unusable for one reason, such as a missing key.</summary>
    private const int MaxFailuresBehindGap = 8;

    private List<LaterFile> _files = [];

    // No change of access up to this revision was missed.
    private long _known = access.Position.Revision;

    public async Task ReadAsync(BackupChain restored, BackupLocation location)
    {
        _files = [.. (await location.FilesFromAsync(_known, restored.Last)).OrderBy(file => file.Revision)];
        var newest = _files.LastOrDefault()?.Revision;
        while (_known < newest)
        {
            if (Continuation() is [_, ..] increments)
            {
                var read = ReadIncrements(increments);
                _known = read > 0 ? increments[read - 1].Revision : _known;
            }
            else if (_files.FindLast(file => file.Since is null && file.Revision > _known) is { } full)
            {
                _known = TryReadFull(full) ? full.Revision : _known;
            }
            else
            {
                ReadBehindGap();
                warn($"REVOKED TOKENS MAY WORK AGAIN: some of the revisions {_known + 1} to {newest} can't be read");
                break;
            }
        }

        // An idle cluster makes files that add no revision, and they show that nothing was revoked until then.
        var time = _files.Where(file => file.Revision == _known).Max(file => (DateTimeOffset?)file.CreatedAt);
        access.KnownUpTo = (_known, time ?? UnixTime.FromMicroseconds(access.Position.Time));
    }

    private static bool IsFaultOfFile(Exception failure) =>
        failure
            is BackupException
                or S3RejectedException
                or FileNotFoundException
                or UnauthorizedAccessException
                or StorageException { Fault: StorageFault.Corrupt };

    /// <summary>The incremental backups and segments that continue without a gap.</summary>
    private List<LaterFile> Continuation()
    {
        List<LaterFile> files = [];
        foreach (var file in _files)
        {
            var reached = files.LastOrDefault()?.Revision ?? _known;
            if (file.Since <= reached && file.Revision > reached)
            {
                files.Add(file);
            }
        }

        return files;
    }

    private void ReadBehindGap()
    {
        var reached = _known;
        for (var failures = 0; failures < MaxFailuresBehindGap; failures++)
        {
            var rest = _files.FindAll(file => file.Since is not null && file.Revision > reached);
            var read = ReadIncrements(rest);
            if (read == rest.Count)
            {
                return;
            }

            reached = read > 0 ? rest[read - 1].Revision : reached;
        }
    }

    /// <summary>Reads up to the first unusable file, which it drops. Returns how many it has read.</summary>
    private int ReadIncrements(List<LaterFile> files)
    {
        var chain = new BackupChain(files.ConvertAll(file => file.Input), target: default);
        try
        {
            chain.CheckBytes(access.Observe);
        }
        catch (Exception failed) when (IsFaultOfFile(failed))
        {
            // The chain opens some files ahead of the one that it reads.
            var named = files.Find(file => failed.Message.Contains(file.Input.Name, StringComparison.Ordinal));
            Drop(named ?? files[chain.Progress.Files], failed);
        }

        return chain.Progress.Files;
    }

    private bool TryReadFull(LaterFile file)
    {
        warn($"unpacking {file.Input.Name} for a moment, to find later revocations");
        try
        {
            new BackupChain([file.Input], target: default) { SkipsLeaderlessRows = true }.Assemble(scratch);
            using var store = RowStore.Open(scratch);
            using var rows = store.Read();
            access.Observe(rows);
            return true;
        }
        catch (Exception failed) when (IsFaultOfFile(failed))
        {
            Drop(file, failed);
            return false;
        }
        finally
        {
            LocalDisk.Instance.DeleteFolder(scratch);
        }
    }

    private void Drop(LaterFile file, Exception failure)
    {
        _files.Remove(file);
        warn($"a later backup can't be searched for revocations: {failure.Message}");
    }
}

/// <summary>A backup that ends at a restore's target, or after it.</summary>
/// <param name="Since">The revision that it builds on; null for a full backup.</param>
internal sealed record LaterFile(BackupInput Input, long? Since, long Revision, DateTimeOffset CreatedAt)
{
    /// <summary>Finds them among files that were named one by one, and in the directories of those.</summary>
    public static List<LaterFile> Beside(
        List<string> named,
        long revision,
        BackupHeader restored,
        AgeIdentities identities,
        Action<string> warn
    )
    {
        List<LaterFile> found = [];
        List<string> errors = [];
        var paths = named.ConvertAll(Path.GetFullPath);
        foreach (var folder in paths.Select(Path.GetDirectoryName).Distinct().ToList())
        {
            Try(() => paths.AddRange(Directory.GetFiles(folder!).Where(MayBeLater)));
        }

        foreach (var input in paths.Distinct().Select(path => BackupInput.Of(path, identities)))
        {
            Try(() =>
            {
                var header = input.ReadHeader();
                if (header.Revision >= revision && IsSameHistory(header, restored))
                {
                    found.Add(new LaterFile(input, header.Since, header.Revision, header.CreatedAt));
                }
            });
        }

        if (errors is [var first, ..])
        {
            warn($"{errors.Count} files beside the backup can't be searched for later revocations, such as: {first}");
        }

        return found;

        bool MayBeLater(string path) =>
            ArchivedFile.Parse(path, history: "", bytes: 0) is { } scheduled
                ? scheduled.Revision >= revision
                : Path.GetExtension(path)
                    is BackupFormat.Suffix
                        or BackupFormat.SegmentSuffix
                        or BackupFormat.EncryptedSuffix;

        void Try(Action read)
        {
            try
            {
                read();
            }
            catch (Exception failed) when (failed is BackupException or IOException or UnauthorizedAccessException)
            {
                errors.Add(failed.Message);
            }
        }
    }

    // A cluster that has started again on empty disks has the same id. An early header may lack the other two marks.
    private static bool IsSameHistory(BackupHeader one, BackupHeader other) =>
        (one.ClusterId, one.Epoch) == (other.ClusterId, other.Epoch)
        && (one.HistoryId ?? other.HistoryId) == (other.HistoryId ?? one.HistoryId)
        && (one.FirstWriteTime == other.FirstWriteTime || one.FirstWriteTime == 0 || other.FirstWriteTime == 0);
}
