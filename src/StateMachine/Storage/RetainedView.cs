namespace RaftCluster.StateMachine.Storage;

/// <summary>Owns one reference to a view, which its creator has already taken.</summary>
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
