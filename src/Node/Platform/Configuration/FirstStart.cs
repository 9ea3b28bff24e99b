namespace RaftCluster.Node.Platform.Configuration;

/// <summary>When nodes with empty data directories bootstrap a new cluster.</summary>
public enum FirstStart
{
    /// <summary>When all initial members are running and empty.</summary>
    All,

    /// <summary>They don't, and can only join an existing cluster.</summary>
    Never,
}
