namespace RaftCluster.Node.Core.Routing;

internal enum Forwarded
{
    /// <summary>The leader responded, and its response was passed to the client.</summary>
    Answered,

    /// <summary>It was certainly not applied: it could not be sent, or a node that does not lead rejected it.</summary>
    NothingDone,

    /// <summary>It was sent and no response came.</summary>
    Unknown,

    /// <summary>No response came, and this node has found the outcome in its own log.</summary>
    Recovered,

    /// <summary>No response came, and this node's log shows that the write will never be committed.</summary>
    Discarded,
}
