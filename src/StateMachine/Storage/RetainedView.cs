namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Keeps a <see cref="ReadView"/> (a RocksDB snapshot) open for later readers. The store creates one before it drops
/// history, so that readers of changes can still finish. It owns one reference to the view, which its creator has
/// already taken.
/// </summary>
internal sealed class RetainedView(ReadView view) : IRetainedView
{
    public long OldestRevision => view.Floor;

    public long Revision => view.Position.Revision;

    public IRowReader Read()
    {
        ObjectDisposedException.ThrowIf(!view.TryEnter(), this);
        return new RowReader(view);
    }

    public void Dispose() => view.Leave();
}
