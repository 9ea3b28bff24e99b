using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Reads the backups of one incarnation that follow a restore's target, to show <see cref="RestoredAccess"/> the later
/// tokens, roles and issuers. It reads the incremental backups and segments, and crosses their gaps by the newest full
/// backup.
/// </summary>
/// <remarks>
/// A file that is corrupt or withheld must not prevent a restore, so it only limits what is known. An outage of the
/// bucket or the disk fails the restore, because another attempt can know more.
/// </remarks>
/// <param name="incarnation">The name of a later incarnation; null for the one that is restored.</param>
/// <param name="scratch">Where a full backup is unpacked for a moment.</param>
internal sealed class LaterBackups(
    RestoredAccess access,
    string? incarnation,
    List<LaterFile> files,
    string scratch,
    Action<string> warn
)
{
    /// <summary>Thousands of segments may be unusable for one reason, such as a missing key.</summary>
    private const int MaxWarnings = 8;

    /// <summary>How many files one chain gets. It opens them ahead, but ends at the first that is unusable.</summary>
    private const int FilesPerChain = 64;

    private readonly HashSet<LaterFile> _unusable = [];

    // The changes up to this revision are none of the later ones. Another incarnation may have used any revision anew.
    private readonly long _start = incarnation is null ? access.Position.Revision : 0;

    private bool _isUnrelated;

    /// <summary>Lists the later files of the restored incarnation, and of each one that has followed it.</summary>
    /// <param name="newName">The name that the restore gives the cluster; null if it keeps its name.</param>
    /// <returns>The restored incarnation has no name.</returns>
    public static async Task<List<(string? Incarnation, List<LaterFile> Files)>> ListAsync(
        AppliedPosition position,
        BackupChain restored,
        BackupLocation location,
        string? newName
    )
    {
        var first = restored.Backups[0].Header;
        var time = UnixTime.FromMicroseconds(position.Time);
        var own = BackupOwner.Of(first).History;
        var all = (await location.LaterFilesAsync(position.Revision, time, restored.Last)).ToLookup(file =>
            file.History
        );
        List<(string?, List<LaterFile>)> found =
        [
            (null, [.. all[own].Where(file => file.Revision >= position.Revision)]),
        ];
        foreach (var other in all.Where(other => other.Key != own && HasFollowed(other)))
        {
            found.Add((other.Key, [.. other]));
        }

        return found;

        // Two restores of one backup have the same epoch, so the later one shows only in its times.
        bool HasFollowed(IEnumerable<LaterFile> other) =>
            other.First() is { Epoch: > 1 } one
            && (one.Cluster == first.Cluster || one.Cluster == newName)
            && other.Any(file => file.CreatedAt > time)
            && (one.Epoch > first.Epoch || other.All(file => file.CreatedAt > first.CreatedAt));
    }

    /// <summary>The header of the newest readable file, which says how its node was protected; null for none.</summary>
    public static BackupHeader? NewestHeader(List<LaterFile> files, Action<string> warn)
    {
        Exception? failure = null;
        foreach (var file in files.OrderByDescending(file => file.CreatedAt).Take(MaxWarnings))
        {
            try
            {
                return file.Input.ReadHeader();
            }
            catch (Exception failed) when (IsFaultOfFile(failed))
            {
                failure = failed;
            }
        }

        if (failure is not null)
        {
            warn($"the later backups don't show whether tokens were turned on since: {failure.Message}");
        }

        return null;
    }

    private static bool IsFaultOfFile(Exception failure) =>
        failure
            is BackupException
                or S3RejectedException
                or FileNotFoundException
                or UnauthorizedAccessException
                or StorageException { Fault: StorageFault.Corrupt };

    public void Read()
    {
        // Only its rows show what another incarnation has lacked from its start.
        var full = incarnation is null ? null : ReadNewestFull(after: -1);
        if (_isUnrelated)
        {
            return;
        }

        var newest = files.Select(file => file.Revision).Append(_start).Max();
        var gaps = ReadIncrements(newest);
        full ??= gaps is [var first, ..] ? ReadNewestFull(first.After) : null;
        gaps = [.. gaps.Where(gap => !(gap.To <= full)).Select(gap => (Math.Max(gap.After, full ?? 0), gap.To))];
        var known = gaps is [var open, ..] ? open.After : newest;
        if (gaps is [.., var last])
        {
            warn(
                $"REVOKED TOKENS MAY WORK AGAIN: some of the revisions {known + 1} to {last.To}"
                    + $"{(incarnation is null ? "" : $" of {incarnation}")} can't be read"
            );
        }

        // An idle cluster makes files that add no revision, and they show that nothing was revoked until then.
        var time = files.Where(file => file.Revision == known).Max(file => (DateTimeOffset?)file.CreatedAt);
        access.Conclude(incarnation, known, time ?? UnixTime.FromMicroseconds(access.Position.Time));
    }

    /// <summary>Reads each incremental backup and segment that adds a revision.</summary>
    /// <returns>The revisions up to the newest that none of them has given, in order.</returns>
    private List<(long After, long To)> ReadIncrements(long newest)
    {
        List<(long After, long To)> gaps = [];
        List<LaterFile> sorted =
        [
            .. files
                .Where(file => file.Since is not null)
                .OrderBy(file => file.Since)
                .ThenByDescending(file => file.Revision),
        ];
        var reached = _start;
        for (var next = 0; next < sorted.Count; )
        {
            List<int> planned = [];
            for (; next < sorted.Count && planned.Count < FilesPerChain; next++)
            {
                var end = planned is [.., var last] ? sorted[last].Revision : reached;
                if (sorted[next].Revision > end && !_unusable.Contains(sorted[next]))
                {
                    planned.Add(next);
                }
            }

            var read = ReadUntilUnusable(planned.ConvertAll(at => sorted[at]));
            foreach (var at in planned[..read])
            {
                AddGapUpTo(sorted[at].Since!.Value);
                reached = sorted[at].Revision;
            }

            // The files that were passed over may stand in for the unusable one.
            next = read < planned.Count ? planned[read] : next;
        }

        AddGapUpTo(newest);
        return gaps;

        void AddGapUpTo(long revision)
        {
            if (revision > reached)
            {
                gaps.Add((reached, revision));
            }
        }
    }

    /// <summary>Returns how many files it has read to their end.</summary>
    private int ReadUntilUnusable(List<LaterFile> some)
    {
        // The chain opens some files ahead of the one that it reads.
        LaterFile? opening = null;
        var chain = new BackupChain(
            some.ConvertAll(file => file.Input with { OpenStream = () => Open(file) }),
            default
        );
        try
        {
            chain.CheckBytes(change =>
            {
                if (change.Revision > _start)
                {
                    access.Observe(change);
                }
            });
        }
        catch (Exception failed) when (IsFaultOfFile(failed))
        {
            Drop(opening ?? some[chain.Progress.Files], failed);
        }

        return chain.Progress.Files;

        Stream Open(LaterFile file)
        {
            opening = file;
            var stream = file.Input.OpenStream();
            opening = null;
            return stream;
        }
    }

    /// <summary>
    /// Returns the revision of the full backup that it has read; null if none after a revision is usable.
    /// </summary>
    private long? ReadNewestFull(long after) =>
        files
            .Where(file => file.Since is null && file.Revision > after && !_unusable.Contains(file))
            .OrderByDescending(file => file.Revision)
            .FirstOrDefault(TryReadFull)
            ?.Revision;

    private bool TryReadFull(LaterFile file)
    {
        warn($"unpacking {file.Input.Name} for a moment, to find later revocations");
        try
        {
            var chain = new BackupChain([file.Input], target: default) { SkipsLeaderlessRows = true };
            chain.Assemble(scratch);
            using var store = RowStore.Open(scratch);
            using var rows = store.Read();
            _isUnrelated = incarnation is not null && access.Lineage.IsUnrelatedTo(rows, incarnation);
            if (_isUnrelated)
            {
                return true;
            }

            // Another incarnation began at or before its oldest file. It never had what was created after that.
            var shared = incarnation is null ? _start : files.Min(one => one.Revision);
            access.Observe(rows, Math.Min(shared, access.Position.Revision), incarnation);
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
        _unusable.Add(file);
        if (_unusable.Count <= MaxWarnings)
        {
            warn($"a later backup can't be searched for revocations: {failure.Message}");
        }
    }
}
