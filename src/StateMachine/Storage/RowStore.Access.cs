namespace RaftCluster.StateMachine.Storage;

/// <content>
/// This part tells whether a crash has taken changes of tokens from the rows. <see cref="AccessJournal"/> has them.
/// </content>
public sealed partial class RowStore
{
    /// <summary>The index and term of the last entry that changed a token before this start, if not flushed.</summary>
    public AppliedPosition LastAccessChange { get; private set; }

    public bool LacksAccessChanges => AccessJournal.IsAhead(LastAccessChange, Applied);

    /// <summary>Called by a recovery, once it has repeated the lost changes in an entry of its own.</summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void OnAccessChangesRepeated()
    {
        Flush();
        _instance.Access.Remove();
        LastAccessChange = default;
    }
}
