namespace RaftCluster.Node.Core.Changes;

/// <summary>Writes the changes that one reader of the feed wants, in one format.</summary>
internal interface IFeedEvents : IChangeReceiver, IDisposable
{
    /// <summary>Whether a transaction is partly written.</summary>
    bool IsInsideTransaction { get; }

    /// <summary>Begins a slice: the events that are written to the output, and then sent together.</summary>
    void Begin(IFeedOutput output);
}
