using RaftCluster.StateMachine;

namespace RaftCluster.Node.Changes;

/// <summary>Takes the changes that a <see cref="ChangeCursor"/> yields, a slice at a time.</summary>
internal interface IChangeReceiver
{
    /// <summary>Whether it has enough for one slice. The cursor asks between two transactions.</summary>
    bool IsFull { get; }

    /// <summary>Whether it ended the slice without taking the last change. The next slice begins with that.</summary>
    bool LacksRoom => false;

    /// <summary>Takes the change that a walk stands on. The cursor's filter wants that change.</summary>
    /// <returns>False to end the slice inside this transaction. The next slice goes on behind this change.</returns>
    bool Take(IChangeWalk change);

    /// <summary>A transaction has no more changes.</summary>
    void EndTransaction();
}

/// <summary>
/// A receiver that takes new transactions as the hub rendered them for all, which spares it reading them.
/// </summary>
internal interface IEventReceiver : IChangeReceiver
{
    /// <summary>Takes a whole transaction.</summary>
    /// <returns>False when it has no room for it. The next slice begins with this transaction.</returns>
    bool Take(RenderedEvent rendered);
}
