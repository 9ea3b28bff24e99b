using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Receives the changes that a <see cref="ChangeCursor"/> yields. They come in slices: the cursor delivers changes
/// until the receiver has enough, and continues from there at its next call.
/// </summary>
internal interface IChangeReceiver
{
    /// <summary>Whether it has enough for one slice. The cursor checks this between two transactions.</summary>
    bool IsFull { get; }

    /// <summary>
    /// Whether it ended the slice without accepting the last change, for lack of memory. The next slice starts with
    /// that change.
    /// </summary>
    bool LacksMemory => false;

    /// <summary>Receives the iterator's current change, which has passed the cursor's filter.</summary>
    /// <returns>False to end the slice inside this transaction. The next slice continues after this change.</returns>
    bool Receive(IChangeIterator change);

    void EndTransaction();
}

/// <summary>
/// A receiver that accepts new transactions as the events that the hub rendered for all readers, so that it need not
/// read them itself.
/// </summary>
internal interface IEventReceiver : IChangeReceiver
{
    /// <summary>Receives a complete transaction.</summary>
    /// <returns>False when it has no memory for it. The next slice starts with this transaction.</returns>
    bool Receive(RenderedEvent rendered);
}

/// <summary>
/// A receiver that also accepts changes whose rows the hub has read for several readers. Its cursor is created with
/// the <see cref="CachedRows"/> that it needs.
/// </summary>
internal interface ICachedChangeReceiver : IChangeReceiver
{
    /// <summary>Receives a change that has passed the cursor's filter. Its whole transaction follows.</summary>
    void Receive(CachedChange change);
}
