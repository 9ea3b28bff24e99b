namespace RaftCluster.Node.Consensus;

/// <summary>
/// How far the log is committed, and how far it is applied: <c>applied ≤ committed</c>, and neither goes back.
/// </summary>
internal sealed class CommitProgress
{
    private readonly ProgressGate _commits;
    private long _committed;
    private Action? _onCommit;

    /// <summary>Starts where the state machine is: what was applied was committed.</summary>
    public CommitProgress(long applied)
    {
        _committed = applied;
        _commits = new ProgressGate(applied);
        Applied = new ProgressGate(applied);
    }

    public long Committed => Volatile.Read(ref _committed);

    public ProgressGate Applied { get; }

    /// <summary>
    /// Registers the callback that runs when the commit index rises. Called once, before anything is committed.
    /// </summary>
    public void OnCommit(Action wake) => _onCommit = wake;

    /// <summary>Raises the commit index.</summary>
    /// <returns>How many entries that commits; 0 when they were committed already.</returns>
    public long Commit(long index)
    {
        while (true)
        {
            var before = Committed;
            if (index <= before)
            {
                return 0;
            }

            if (Interlocked.CompareExchange(ref _committed, index, before) == before)
            {
                _onCommit?.Invoke();
                _commits.Advance(index);
                return index - before;
            }
        }
    }

    /// <summary>
    /// Marks everything up to <paramref name="index"/> as committed and applied, after a snapshot. Called while nothing
    /// is being applied.
    /// </summary>
    public void Install(long index)
    {
        Commit(index);
        Applied.Advance(index);
    }

    public ValueTask WaitForCommitAsync(long index, CancellationToken token) => _commits.WaitAsync(index, token);

    /// <summary>Waits until one more entry is applied than now.</summary>
    public ValueTask WaitForNextAsync(CancellationToken token) => Applied.WaitAsync(Applied.Reached + 1, token);
}
