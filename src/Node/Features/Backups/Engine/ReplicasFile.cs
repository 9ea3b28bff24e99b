namespace RaftCluster.Node.Features.Backups;

/// <summary>The names of the files in which a restore keeps the rows of tables without a leader.</summary>
internal static class ReplicasFile
{
    public const string Name = "leaderless.rows";

    /// <summary>
    /// The name of the previous backup's file, which is kept too when a restore ends within an increment.
    /// </summary>
    public const string Earlier = "leaderless.earlier";

    /// <summary>The file's name in a restored data folder, until the node has imported it.</summary>
    public const string Restored = "leaderless.restored";
}
