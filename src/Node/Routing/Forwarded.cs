namespace RaftCluster.Node.Routing;

/// <summary>What became of a request that was sent to the leader.</summary>
internal enum Forwarded
{
    /// <summary>The leader answered, and its answer went on to the client.</summary>
    Answered,

    /// <summary>Certainly nothing was done: it could not be sent, or was refused by a node that does not lead.</summary>
    NothingDone,

    /// <summary>It was sent and no answer came.</summary>
    Unknown,
}
