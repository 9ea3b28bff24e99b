namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>Decides which files of a history a node removes after a full backup.</summary>
internal static class BackupRetention
{
    /// <summary>The files that the node's retained full backups make unnecessary, the oldest first.</summary>
    /// <param name="files">The history's files, from the oldest to the newest.</param>
    /// <param name="prefix">The prefix of the node's own files.</param>
    /// <param name="keep">How many full backups the node retains; at least 1.</param>
    /// <param name="includesOthers">Whether the files of other nodes expire too.</param>
    public static List<ArchivedFile> Expired(List<ArchivedFile> files, string prefix, int keep, bool includesOthers)
    {
        var fulls = files.FindAll(file => file.IsFull && file.Prefix == prefix);
        if (fulls.Count < keep)
        {
            // Otherwise the first backup of a new node would remove all older ones of the other nodes.
            return [];
        }

        var oldestRetained = fulls[^keep];
        return
        [
            .. files
                .TakeWhile(file => file != oldestRetained)
                .Where(file => file.Prefix == prefix || (includesOthers && file.Revision < oldestRetained.Revision)),
        ];
    }
}
