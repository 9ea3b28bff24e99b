namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Tells apart the backups of clusters that have written into one folder under the same history name (cluster name,
/// cluster id and epoch). A restore must not mix them. There are two cases:
/// <list type="bullet">
/// <item>
/// A cluster starts again on empty disks. It draws a new random history id, which is in the headers of its backups.
/// </item>
/// <item>
/// A cluster starts again on old copies of its disks. It has the same history id, so a node that notices this writes a
/// branch name into its headers. That name then serves as the id.
/// </item>
/// </list>
/// </summary>
internal static class HistoryIds
{
    private const string BranchPrefix = "branch-";

    /// <summary>The id of a backup's history. Until a cluster draws one, its cluster id serves as that.</summary>
    public static string Of(BackupHeader header) => OfBranch(header.Branch) ?? header.HistoryId ?? header.ClusterId;

    /// <summary>The id of the backups with a <see cref="BackupHeader.Branch"/>; null for no branch.</summary>
    public static string? OfBranch(string? branch) => branch is null ? null : BranchPrefix + branch;

    /// <summary>Whether an id is that of a branch.</summary>
    public static bool IsBranch(string? id) => id?.StartsWith(BranchPrefix, StringComparison.Ordinal) == true;

    /// <summary>Gives each file the history id of the cluster that wrote it.</summary>
    /// <param name="files">Files of one history's name. The headers of the full backups have been read.</param>
    /// <param name="readHeader">Adds what a file's header says of its history, unless that is unreadable.</param>
    /// <param name="buildsOn">Whether the first file continues the second, an earlier one of the same node.</param>
    /// <remarks>
    /// For example, a new cluster makes its first full backup before it has drawn an id, and then an increment with the
    /// id X. The increment builds on the full backup, so that gets X too.
    /// </remarks>
    public static IEnumerable<ArchivedFile> Assign(
        List<ArchivedFile> files,
        Func<ArchivedFile, ArchivedFile> readHeader,
        Func<ArchivedFile, ArchivedFile, bool> buildsOn
    )
    {
        var ids = files.Where(file => file.IsFull).Select(file => file.HistoryId).OfType<string>().ToHashSet();
        if (ids.Count <= 1)
        {
            // The usual case: all full backups are of one cluster, so the other headers are not read. If an increment
            // is of another cluster after all, the restore reports that.
            return files.Select(file => file with { HistoryId = ids.FirstOrDefault() });
        }

        // The loop goes from the newest file to the oldest, so the files that follow one already have their ids.
        var assigned = new List<ArchivedFile>();

        // For each node, by the prefix of its file names: its file that was handled last.
        var nextOfNode = new Dictionary<string, ArchivedFile>();
        foreach (var file in files.OrderByDescending(file => file.CreatedAt))
        {
            var read = file.HistoryId is null ? readHeader(file) : file;
            var id = IdByFirstWrite(read, files) ?? read.HistoryId;
            if (NeedsIdOfLaterFile(file, id))
            {
                // Take the id of the node's next file, if that builds on this one. Failing that, a file at revision 0
                // has no writes and fits any cluster, so it takes the id of the next file of any node.
                var nextOfAnyNode = file.Revision == 0 ? assigned.LastOrDefault() : null;
                var laterFile =
                    nextOfNode.TryGetValue(file.Prefix, out var next) && buildsOn(next, file) ? next : nextOfAnyNode;
                id = laterFile?.HistoryId ?? id;
            }

            assigned.Add(file with { HistoryId = id });
            nextOfNode[file.Prefix] = assigned[^1];
        }

        return assigned;
    }

    /// <summary>
    /// Whether a file's own id does not show which cluster it belongs to. A new cluster may make backups before it has
    /// drawn its history id, and before it has any revision.
    /// </summary>
    private static bool NeedsIdOfLaterFile(ArchivedFile file, string? id) =>
        !IsDrawn(file, id) || (IsBranch(id) && file.Revision == 0);

    // Without a drawn id, the file has the cluster id instead, and that is a part of the history's name.
    private static bool IsDrawn(ArchivedFile file, string? id) =>
        id is not null && !file.History.Contains(id, StringComparison.Ordinal);

    /// <summary>
    /// For a file without a drawn id, the id of the backups that began with the same write and have come at least as
    /// far; null unless there is exactly one.
    /// </summary>
    private static string? IdByFirstWrite(ArchivedFile file, List<ArchivedFile> files)
    {
        if (file.FirstWriteTime == 0 || IsDrawn(file, file.HistoryId))
        {
            return null;
        }

        var ids = files
            .Where(other => other.FirstWriteTime == file.FirstWriteTime && other.Revision >= file.Revision)
            .Select(other => other.HistoryId)
            .Where(id => IsDrawn(file, id) && !IsBranch(id));
        return ids.Distinct().ToList() is [var only] ? only : null;
    }
}
