namespace RaftCluster.Node.Consensus;

/// <summary>Who decides that a node stands for election.</summary>
public enum FailoverMode : byte
{
    /// <summary>The node itself, when its leader is gone (the default).</summary>
    Automatic = 0,

    /// <summary>An operator, each time; or a leader that hands over.</summary>
    Manual = 1,
}
