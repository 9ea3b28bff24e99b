namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>Decides which files of a history a node removes after a full backup.</summary>
internal static class BackupRetention
{
    /// <summary>The files that the node's retained full backups make unnecessary, the oldest first.</summary>
    /// <param name="files">The history's files, from the oldest to the newest.</param>
    /// <param name="made">The full backup that the node has just made. It is one of the files.</param>
    /// <param name="schedule">The node's schedule.</param>
    public static List<ArchivedFile> Expired(List<ArchivedFile> files, ArchivedFile made, BackupSchedule schedule)
    {
        // Full backups for gaps or new keys must not push out the time that the scheduled ones would cover.
        // So in an archive the oldest retained one must also be as old as it would be with scheduled ones alone.
        var period = schedule.Every.TotalSeconds * (schedule.Increments + 1);
        var minAgeSeconds = period * (schedule.Keep - 1);
        var oldestRetained = files
            .TakeWhile(file => file.Name != made.Name)
            .Where(file => file.IsFull && file.Prefix == made.Prefix)
            .Append(made)
            .SkipLast(schedule.Keep - 1)
            .LastOrDefault(file =>
                !schedule.IsArchive || (made.CreatedAt - file.CreatedAt).TotalSeconds >= minAgeSeconds
            );
        if (oldestRetained is null)
        {
            // Otherwise the first backup of a new node would remove all older ones of the other nodes.
            return [];
        }

        // A node that still writes would replace its newest full backup at once, and then remove this node's.
        var newestOfActive = files
            .Where(file => file.Prefix != made.Prefix)
            .GroupBy(file => file.Prefix)
            .Where(node => node.Any(file => made.CreatedAt - file.CreatedAt < schedule.Every))
            .ToDictionary(node => node.Key, node => node.LastOrDefault(file => file.IsFull)?.Revision);
        return
        [
            .. files
                .TakeWhile(file => file.Name != oldestRetained.Name)
                .Where(file =>
                    file.Prefix == made.Prefix || (schedule.IsArchive && file.Revision < oldestRetained.Revision)
                )
                .Where(file => !IsInNewestSetOfActiveNode(file)),
        ];

        bool IsInNewestSetOfActiveNode(ArchivedFile file) =>
            newestOfActive.GetValueOrDefault(file.Prefix) is { } newestFull && file.Revision >= newestFull;
    }
}
