namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// The node that makes a backup, with its cluster and epoch. The names of backup files and of their folders derive from
/// these. Each restore or recovery raises the epoch, and so starts a new history.
/// </summary>
internal sealed record BackupOwner(string Cluster, string ClusterId, int Epoch, string Node)
{
    /// <summary>The prefix of their file names.</summary>
    public string Prefix => $"{Cluster}-{Node}-e{Epoch}-";

    /// <summary>The name of the history, under which a folder or bucket groups the files of all its nodes.</summary>
    public string History => $"{Cluster}-{ClusterId}-e{Epoch}";

    public static BackupOwner Of(BackupHeader header) =>
        new(header.Cluster, header.ClusterId, header.Epoch, header.Node);
}
