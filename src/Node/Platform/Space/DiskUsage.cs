namespace RaftCluster.Node.Platform.Space;

/// <summary>The size of a node's data folder in bytes, by kind of content.</summary>
public sealed record DiskUsage
{
    /// <summary>Segments of the log, and the term and vote.</summary>
    public long Log { get; init; }

    /// <summary>The segment that is kept ready to become the next one.</summary>
    public long Spare { get; init; }

    /// <summary>The rows with their history.</summary>
    public long Rows { get; init; }

    /// <summary>The replica of the tables without a leader, with its log.</summary>
    public long Copies { get; init; }

    /// <summary>
    /// A snapshot that is being received, and the files that only outgoing snapshots have. Files that are hard links to
    /// the rows' files count as rows.
    /// </summary>
    public long Snapshots { get; init; }

    /// <summary>Damaged logs and stores that were moved aside for an operator to inspect.</summary>
    public long Aside { get; init; }

    /// <summary>The folder <c>backups</c>.</summary>
    public long Backups { get; init; }

    public long Other { get; init; }
}
