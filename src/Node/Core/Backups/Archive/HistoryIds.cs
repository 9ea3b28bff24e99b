namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// Tells apart the files of clusters that share a folder and a history's name, because one has started again on empty
/// disks or on old copies of them. Their headers have different history ids, or different branches.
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
    /// <param name="readId">Reads a file's history id; null if its header is unreadable.</param>
    public static IEnumerable<ArchivedFile> Assign(List<ArchivedFile> files, Func<ArchivedFile, string?> readId)
    {
        var ids = files.Where(file => file.IsFull).Select(file => file.HistoryId).OfType<string>().ToHashSet();
        if (ids.Count <= 1)
        {
            // No further header must be read, and a foreign increment stays in the chain, where a restore reports it.
            return files.Select(file => file with { HistoryId = ids.FirstOrDefault() });
        }

        // The loop goes from the newest file to the oldest, so the files that follow one already have their ids.
        var assigned = new List<ArchivedFile>();
        var nextOfNode = new Dictionary<string, ArchivedFile>();
        foreach (var file in files.OrderByDescending(file => file.CreatedAt))
        {
            var id = file.HistoryId ?? readId(file);

            // The history's name contains the cluster id, which is the id of a file from before one was drawn.
            var hasNoDrawnId = id is null || file.History.Contains(id, StringComparison.Ordinal);
            if (hasNoDrawnId || (IsBranch(id) && file.Revision == 0))
            {
                // A new cluster may make backups before it draws its id. Such a file goes with the one that builds on
                // it. An empty one goes with whatever follows it.
                var next = nextOfNode.GetValueOrDefault(file.Prefix);
                var follower = next?.Since <= file.Revision ? next : null;
                id = (follower ?? (file.Revision == 0 ? assigned.LastOrDefault() : null))?.HistoryId ?? id;
            }

            assigned.Add(file with { HistoryId = id });
            nextOfNode[file.Prefix] = assigned[^1];
        }

        return assigned;
    }
}
