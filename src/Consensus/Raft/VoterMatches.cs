using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Tracks the index up to which every voter has this leader's log on disk. The value holds for one term and one set of
/// voters: entries of an earlier leader may have been replaced, and a new voter may lack what all others have.
/// </summary>
internal sealed class VoterMatches
{
    private readonly Func<ImmutableArray<PeerMember>> _others;
    private readonly Func<long> _currentTerm;
    private readonly Lock _change = new();
    private MatchState _state = new(term: 0, others: []);

    public VoterMatches(PeerTable peers, Func<long> currentTerm)
    {
        _others = () => peers.Others;
        _currentTerm = currentTerm;
        peers.Changed += () => Refresh();
        Refresh();
    }

    public VoterMatches(IEnumerable<PeerMember> others, Func<long> currentTerm)
    {
        ImmutableArray<PeerMember> fixedOthers = [.. others];
        _others = () => fixedOthers;
        _currentTerm = currentTerm;
        foreach (var voter in fixedOthers)
        {
            voter.Matched += () => Refresh();
        }

        Refresh();
    }

    /// <summary>Waits until every voter has a committed entry on its disk.</summary>
    /// <returns>False when it was cancelled, or the term ended, first.</returns>
    public async ValueTask<bool> WaitAsync(long term, long index, CancellationToken cancellation)
    {
        try
        {
            while (true)
            {
                var state = Refresh();
                if (state.Term != term)
                {
                    return false;
                }

                await state.MinMatch.WaitAsync(index, cancellation);
                // A replaced state wakes its waiters although they have not reached their index, so wait again.
                if (!state.IsReplaced)
                {
                    return _currentTerm() == term;
                }
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Wakes the waiters of a term that has ended.</summary>
    public void CheckTerm() => Refresh();

    private MatchState Refresh()
    {
        var state = CurrentState();
        // A voter's match index is the last entry that it is known to have on disk. Without other voters, every index
        // counts as reached.
        var minMatch = long.MaxValue;
        foreach (var voter in state.Others)
        {
            minMatch = Math.Min(minMatch, voter.MatchIndex(state.Term));
        }

        state.MinMatch.Advance(minMatch);
        return state;
    }

    /// <summary>
    /// The state for the current term and voters. Replacing it wakes the old state's waiters, which then check again.
    /// </summary>
    private MatchState CurrentState()
    {
        lock (_change)
        {
            var term = _currentTerm();
            var others = _others();
            if (_state.Term < term || !_state.Others.AsSpan().SequenceEqual(others.AsSpan()))
            {
                var before = _state;
                _state = new MatchState(Math.Max(term, before.Term), others);
                before.End();
            }

            return _state;
        }
    }

    private sealed class MatchState(long term, ImmutableArray<PeerMember> others)
    {
        private volatile bool _isReplaced;

        public long Term => term;

        public ImmutableArray<PeerMember> Others => others;

        /// <summary>The lowest match index of these voters.</summary>
        public ProgressGate MinMatch { get; } = new(0);

        public bool IsReplaced => _isReplaced;

        /// <summary>Marks the state as replaced, and wakes all its waiters.</summary>
        public void End()
        {
            _isReplaced = true;
            MinMatch.Advance(long.MaxValue);
        }
    }
}
