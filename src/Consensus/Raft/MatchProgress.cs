namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// A member's match index: how much of this leader's log it is known to have on disk. It is valid for one term.
/// </summary>
internal sealed class MatchProgress
{
    // There can be two writers: while a learner is promoted, both our own replication to learners and the Raft library
    // send it entries for a moment.
    private readonly Lock _gate = new();
    private long _term;
    private long _index;

    /// <summary>The last index that the member has; 0 when that is not known in this term.</summary>
    public long IndexInTerm(long term) => Volatile.Read(ref _term) == term ? Volatile.Read(ref _index) : 0;

    /// <summary>Records that the member has everything up to an index.</summary>
    /// <returns>Whether the match index rose.</returns>
    public bool Raise(long term, long index)
    {
        lock (_gate)
        {
            if (_term != term)
            {
                // Index first: a reader of the new term must not see the old term's index.
                Volatile.Write(ref _index, 0);
                Volatile.Write(ref _term, term);
            }

            if (index <= _index)
            {
                return false;
            }

            Volatile.Write(ref _index, index);
            return true;
        }
    }

    /// <summary>Resets the match index, because the member has lost entries.</summary>
    public void Forget(long term)
    {
        lock (_gate)
        {
            if (_term == term)
            {
                Volatile.Write(ref _index, 0);
            }
        }
    }
}
