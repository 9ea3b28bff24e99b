using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Up to where every voter is known to have this leader's log on its disk. Known for one term and for the same voters: what they had
/// of an earlier leader's log may have been replaced since, and who becomes a voter may lack what all others have.
/// </summary>
internal sealed class VoterMatches
{
    private readonly Func<ImmutableArray<PeerMember>> _others;
    private readonly Func<long> _currentTerm;
    private readonly Lock _change = new();
    private Known _known = new(0, []);

    /// <summary>Follows the match indexes of the other voters, whoever they are.</summary>
    public VoterMatches(PeerTable peers, Func<long> currentTerm)
    {
        _others = () => peers.Others;
        _currentTerm = currentTerm;
        peers.Moved += () => Look();
        Look();
    }

    /// <summary>Follows the match indexes of these members.</summary>
    public VoterMatches(IEnumerable<PeerMember> others, Func<long> currentTerm)
    {
        ImmutableArray<PeerMember> fixedOthers = [.. others];
        _others = () => fixedOthers;
        _currentTerm = currentTerm;
        foreach (var voter in fixedOthers)
        {
            voter.Matched += () => Look();
        }

        Look();
    }

    /// <summary>Waits until every voter has a committed entry on its disk.</summary>
    /// <returns>False when it was cancelled, or the term ended, first.</returns>
    public async ValueTask<bool> WaitAsync(long term, long index, CancellationToken cancellation)
    {
        try
        {
            while (true)
            {
                var known = Look();
                if (known.Term != term)
                {
                    return false;
                }

                await known.Everywhere.WaitAsync(index, cancellation).ConfigureAwait(false);
                if (!known.IsOver)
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

    /// <summary>The term may have ended: who waits in it is told.</summary>
    public void LookAtTerm() => Look();

    private Known Look()
    {
        var known = Newest();
        var everywhere = long.MaxValue;
        foreach (var voter in known.Others)
        {
            everywhere = Math.Min(everywhere, voter.MatchIndex(known.Term));
        }

        known.Everywhere.Advance(everywhere);
        return known;
    }

    /// <summary>What is known of this term and these voters. Whoever waited for others goes on, and finds out.</summary>
    private Known Newest()
    {
        lock (_change)
        {
            var (term, others) = (_currentTerm(), _others());
            if (_known.Term < term || !_known.Others.AsSpan().SequenceEqual(others.AsSpan()))
            {
                var before = _known;
                _known = new Known(Math.Max(term, before.Term), others);
                before.End();
            }

            return _known;
        }
    }

    private sealed class Known(long term, ImmutableArray<PeerMember> others)
    {
        private volatile bool _isOver;

        public long Term => term;

        public ImmutableArray<PeerMember> Others => others;

        /// <summary>What all of them have.</summary>
        public ProgressGate Everywhere { get; } = new(0);

        /// <summary>Whether others count by now.</summary>
        public bool IsOver => _isOver;

        public void End()
        {
            _isOver = true;
            Everywhere.Advance(long.MaxValue);
        }
    }
}
