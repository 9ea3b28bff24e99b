using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Finds the outcomes of forwarded writes in this node's own log, in case the leader never responds.
/// </summary>
/// <remarks>
/// The leader proposes an attempt only in the term that it names, and tags its transactions. Terms never decrease
/// along the log. So once this node has applied an entry of a later term, it has either seen a transaction and computed
/// its outcome, or that transaction will never be committed. Only a snapshot can hide one.
/// </remarks>
/// <param name="committed">This node's commit index.</param>
/// <param name="clock">Cluster time.</param>
internal sealed class AttemptTracker(Func<long> committed, TimeProvider clock)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Watch> _watches = [];

    // The random start keeps the ids apart from those of other processes, and a client from guessing one.
    private ulong _lastId = BitConverter.ToUInt64(RandomNumbers.NextBytes(sizeof(ulong))) >> 1;
    private long _appliedIndex;
    private long _appliedTerm;

    /// <summary>The last entry that this process did not apply itself, as after a snapshot.</summary>
    public long LastSkipped { get; private set; }

    public bool IsWatching
    {
        get
        {
            lock (_gate)
            {
                return _watches.Count > 0;
            }
        }
    }

    /// <inheritdoc cref="IProposer.WatchAttempt"/>
    public IAttemptWatch Begin(long term, TimeSpan? timeLeft, int firstPart, int parts)
    {
        var after = committed();
        var id = parts > 0 ? Interlocked.Increment(ref _lastId) : 0;
        var expires = timeLeft is { } left ? UnixTime.ToMicroseconds(clock.GetUtcNow() + left) : ProposalOrigin.Never;
        var watch = new Watch(this, new ProposalOrigin(id, term, expires), after, firstPart, parts);
        if (id != 0)
        {
            lock (_gate)
            {
                _watches.Add(id, watch);
            }
        }

        return watch;
    }

    /// <summary>Called for every applied entry, before anybody who waits for its index is woken.</summary>
    public void OnApplied(in LogEntry entry, IReadOnlyList<Outcome> outcomes)
    {
        lock (_gate)
        {
            LastSkipped = entry.Index == _appliedIndex + 1 ? LastSkipped : entry.Index - 1;
            _appliedIndex = entry.Index;
            if (entry.Term > _appliedTerm)
            {
                _appliedTerm = entry.Term;
                foreach (var watch in _watches.Values)
                {
                    watch.SignalIfSettled();
                }
            }

#if CHAOS
            if (Mutant.Is(Mutant.ResendCommitted))
            {
                return;
            }

#endif
            foreach (var tag in _watches.Count > 0 && outcomes.Count > 0 ? AttemptTag.AllOf(entry.Payload.Span) : [])
            {
                if (_watches.TryGetValue(tag.Attempt, out var watch))
                {
                    watch.Record(tag.Part, new Proposal.Done(outcomes[tag.Position], entry.Index, entry.Term));
                }
            }
        }
    }

    // The tracker's lock guards it. Its entries follow the index "after", which was committed before it began.
    private sealed class Watch(AttemptTracker tracker, ProposalOrigin origin, long after, int firstPart, int parts)
        : IAttemptWatch
    {
        private readonly CancellationTokenSource _settled = new();
        private readonly Proposal.Done?[] _found = new Proposal.Done?[parts];
        private bool _hasOtherEffects;

        public ProposalOrigin Origin => origin;

        public CancellationToken Settled => _settled.Token;

        private bool HasSeenWholeTerm => tracker._appliedTerm > origin.Term && tracker.LastSkipped <= after;

        public void Record(int part, Proposal.Done done)
        {
            if (part < firstPart || part - firstPart >= _found.Length)
            {
                _hasOtherEffects |= done.Outcome is not Outcome.Failed;
            }
            // After a table has changed, the leader prepares the part again.
            else if (!done.IsTableChanged())
            {
                _found[part - firstPart] = done;
            }
        }

        public void SignalIfSettled()
        {
            if (HasSeenWholeTerm && !_hasOtherEffects)
            {
                // The request must not continue on the thread that applies entries.
                BackgroundTasks.Forget("end of a forwarded write", OnFailure.Log, _settled.CancelAsync());
            }
        }

        public Proposal[]? Outcomes()
        {
            lock (tracker._gate)
            {
                var isKnown = HasSeenWholeTerm || (firstPart == 0 && Array.IndexOf(_found, null) < 0);
                return isKnown && origin.Attempt != 0 && !_hasOtherEffects
                    ? Array.ConvertAll(_found, static done => (Proposal?)done ?? new Proposal.NotLeader())
                    : null;
            }
        }

        public void Dispose()
        {
            lock (tracker._gate)
            {
                tracker._watches.Remove(origin.Attempt);
            }

            _settled.Dispose();
        }
    }
}
