namespace RaftCluster.Node.Core.Backups;

/// <summary>Identifies the backups of one node in one history.</summary>
internal sealed record BackupOwner(string Cluster, string ClusterId, int Epoch, string Node)
{
    /// <summary>The prefix of their file names.</summary>
    public string Prefix => $"{Cluster}-{Node}-e{Epoch}-";

    /// <summary>The history's name in an archive.</summary>
    public string History => $"{Cluster}-{ClusterId}-e{Epoch}";

    /// <summary>The owner of a backup.</summary>
    public static BackupOwner Of(BackupHeader header) =>
        new(header.Cluster, header.ClusterId, header.Epoch, header.Node);
}
