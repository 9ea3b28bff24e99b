namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// Tells apart the files of clusters that share a folder and a history's name, because one has started again on empty
/// disks. Their headers have different history ids.
/// </summary>
internal static class HistoryIds
{
    /// <summary>The history id of a backup. Until a cluster draws one, its cluster id serves as that.</summary>
    public static string Of(BackupHeader header) => header.HistoryId ?? header.ClusterId;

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

        var assigned = new List<ArchivedFile>();
        var nextOfNode = new Dictionary<string, ArchivedFile>();
        foreach (var file in files.OrderByDescending(file => file.CreatedAt))
        {
            var id = file.HistoryId ?? readId(file);
            if (id is null || file.History.Contains(id, StringComparison.Ordinal))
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
