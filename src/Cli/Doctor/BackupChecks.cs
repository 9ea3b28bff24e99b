namespace RaftCluster.Cli;

/// <summary>
/// The doctor's checks of scheduled backups. A node may also archive: it adds new revisions to its backups
/// continuously, which does not cover the tables without a leader.
/// </summary>
internal static class BackupChecks
{
    internal static IEnumerable<Finding> Of(ExaminedNode node) => [.. Backups(node), .. Archive(node), .. Limits(node)];

    /// <summary>Reports a cluster without backups. It is only a note, because another program may save them.</summary>
    internal static IEnumerable<Finding> OfCluster(IReadOnlyList<ExaminedNode> nodes)
    {
        if (nodes.Count > 0 && nodes.All(node => node.View.Status is { Backup: null }))
        {
            yield return new Finding(
                Severity.Note,
                "backup",
                Node: null,
                "no node is configured to take backups",
                "Start the nodes with --backup-folder or --backup-url, unless you run 'raftctl backup save' regularly."
            );
        }
    }

    private static IEnumerable<Finding> Backups(ExaminedNode node)
    {
        if (node.View.Status?.Backup is { } backup)
        {
            yield return backup switch
            {
                { Error: { } error } => new Finding(
                    Severity.Warning,
                    "backup",
                    node.Name,
                    $"the backups in {backup.Folder} fail: {error}",
                    "Until that is fixed, take backups elsewhere with 'raftctl backup save'. Latest "
                        + $"backup: {(backup.At is { } at ? $"{at:u}" : "none")}."
                ),
                { At: null } => new Finding(
                    Severity.Note,
                    "backup",
                    node.Name,
                    $"no backup in {backup.Folder} yet: the first one is in progress"
                ),
                _ => new Finding(Severity.Good, "backup", node.Name, $"backups are written to {backup.Folder}"),
            };
        }
    }

    private static IEnumerable<Finding> Archive(ExaminedNode node)
    {
        if (node.View.Status?.Backup is { } backup && ArchiveText.Lag(backup) is { } lag)
        {
            var message = $"the archive in {backup.Folder} {lag}";
            yield return ArchiveText.IsBehind(backup)
                ? new Finding(
                    Severity.Warning,
                    "archive",
                    node.Name,
                    message,
                    "The archive is missing recent writes. Check that the node has a "
                        + "leader, and see 'raftctl status' for errors."
                )
                : new Finding(Severity.Good, "archive", node.Name, message);
        }
    }

    /// <summary>
    /// Notes what working backups still can't do: archive the tables without a leader, or remove old files.
    /// </summary>
    private static IEnumerable<Finding> Limits(ExaminedNode node)
    {
        if (node.View.Status?.Backup is not { } backup)
        {
            yield break;
        }

        if (ArchiveText.LeaderlessAge(backup) is { } age)
        {
            yield return new Finding(
                Severity.Note,
                "archive",
                node.Name,
                $"the archive in {backup.Folder} {age}",
                "To lose fewer writes to leaderless tables in a restore, shorten "
                    + "--backup-every, and add --backup-increments."
            );
        }

        if (backup.RemovalError is { } error)
        {
            yield return new Finding(
                Severity.Note,
                "backup",
                node.Name,
                $"old backup files can't be deleted from {backup.Folder}: {error}",
                "Allow the node to delete files there, or remove old ones by a lifecycle rule."
            );
        }
    }
}
