namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>Decides which old backup files a node removes after it has made a full backup.</summary>
/// <remarks>
/// For example, <c>Keep</c> is 2, and the node has full backups at the revisions 100, 200 and 300. The one at 200 is
/// the oldest that is retained, and all files before it expire.
/// <para>
/// In a plain folder a node removes only its own files. In an archive, which belongs to the whole cluster, it also
/// removes the old files of other nodes, because a node that has left can't do that itself. A file's <c>Prefix</c>
/// identifies the node that wrote it.
/// </para>
/// </remarks>
internal static class BackupRetention
{
    /// <summary>Returns a test for the files that are no longer needed; null if all must stay.</summary>
    /// <param name="files">The history's backups and each node's newest segment, from the oldest to the newest.</param>
    /// <param name="made">The full backup that the node has just made. It is one of the files.</param>
    public static Func<ArchivedFile, bool>? Expired(
        List<ArchivedFile> files,
        ArchivedFile made,
        BackupSchedule schedule
    )
    {
        var oldestRetained = FindOldestRetained(files, made, schedule) ?? FindOldestOfAllNodes(files, made, schedule);
        if (oldestRetained is null)
        {
            return null;
        }

        // Another node is active if it has written a file within the last interval. It keeps its newest full backup and
        // all later files. Otherwise it would make a new one at once, and the two nodes would keep removing each
        // other's.
        var newestFullOfActiveNodes = files
            .Where(file => file.Prefix != made.Prefix)
            .GroupBy(file => file.Prefix)
            .Where(node => node.Any(file => made.CreatedAt - file.CreatedAt < schedule.Every))
            .ToDictionary(node => node.Key, node => node.LastOrDefault(file => file.IsFull)?.Revision);

        bool IsNeededByActiveNode(ArchivedFile file) =>
            newestFullOfActiveNodes.GetValueOrDefault(file.Prefix) is { } newestFull && file.Revision >= newestFull;

        bool MayRemove(ArchivedFile file) =>
            file.Prefix == made.Prefix || (schedule.IsArchive && file.Revision < oldestRetained.Revision);

        return file =>
            ArchivedFile.Order.Compare(file, oldestRetained) < 0 && MayRemove(file) && !IsNeededByActiveNode(file);
    }

    /// <summary>The node's oldest full backup that must stay; null if too few exist, or none is old enough.</summary>
    private static ArchivedFile? FindOldestRetained(
        List<ArchivedFile> files,
        ArchivedFile made,
        BackupSchedule schedule
    )
    {
        // A node also makes unscheduled full backups, after a gap or for new keys. In an archive those must not shorten
        // the time that can be restored. With a daily full backup and a Keep of 7, the oldest is at least 6 days old.
        // SkipLast sets the newest Keep - 1 aside. The next older one that has this age is retained too.
        var minAgeSeconds = SecondsBetweenFull(schedule) * (schedule.Keep - 1);
        return files
            .TakeWhile(file => file.Name != made.Name)
            .Where(file => file.IsFull && file.Prefix == made.Prefix)
            .Append(made)
            .SkipLast(schedule.Keep - 1)
            .LastOrDefault(file =>
                !schedule.IsArchive || (made.CreatedAt - file.CreatedAt).TotalSeconds >= minAgeSeconds
            );
    }

    /// <summary>
    /// The oldest full backup that must stay, counting those of all nodes; null if there are too few, or the store is
    /// no archive. This is for machines that are replaced before any of them has made <c>Keep</c> backups. Several
    /// nodes back up at about the same time, so only one backup counts for each interval.
    /// </summary>
    private static ArchivedFile? FindOldestOfAllNodes(
        List<ArchivedFile> files,
        ArchivedFile made,
        BackupSchedule schedule
    )
    {
        // Walk back from the new backup, and count each one that is a whole interval older than the last counted.
        var (oldest, count) = (made, 1);
        foreach (var full in files.TakeWhile(file => file.Name != made.Name).Where(file => file.IsFull).Reverse())
        {
            if (
                count < schedule.Keep
                && (oldest.CreatedAt - full.CreatedAt).TotalSeconds >= SecondsBetweenFull(schedule)
            )
            {
                (oldest, count) = (full, count + 1);
            }
        }

        return schedule.IsArchive && count == schedule.Keep ? oldest : null;
    }

    private static double SecondsBetweenFull(BackupSchedule schedule) =>
        schedule.Every.TotalSeconds * (schedule.Increments + 1);
}
