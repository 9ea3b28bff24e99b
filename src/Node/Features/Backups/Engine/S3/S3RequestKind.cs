namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>What the failure of a request would lose, which decides for how long it is retried.</summary>
internal enum S3RequestKind
{
    /// <summary>Only that request, so a timeout is reported at once.</summary>
    Whole,

    /// <summary>
    /// The rest of a download, so it is also retried after a timeout. A node must not wait out an outage for it,
    /// because its schedule would stop without reporting an error.
    /// </summary>
    PieceOfDownload,

    /// <summary>All parts that were sent, so it is also retried through an outage.</summary>
    PieceOfUpload,
}
