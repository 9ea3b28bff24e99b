using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Compares this node's state hash with the leader's at the same entry. Committed entries are the same everywhere, so
/// different hashes mean a bug, bad memory or a bad disk on one of the two. This node then stops rather than serve its
/// rows.
/// </summary>
internal sealed class StateComparison(
    Func<AppliedPosition> applied,
    ConsensusMeasures measures,
    Action<int, string> stop
)
{
    private const int HistoryLength = 4096;

    private readonly Lock _gate = new();

    // A ring of this node's recent states: an entry's state is in the slot of its index modulo the length.
    private readonly StateAt[] _states = new StateAt[HistoryLength];

    // A leader's state at an entry that this node had not applied yet when it arrived.
    private (string Leader, StateAt State) _pendingCheck = ("", default);

    /// <summary>This node's current state, which it sends to the others when it leads.</summary>
    public StateAt Current =>
        applied() is { Index: > 0 } position ? new StateAt(position.Index, position.StateHash) : default;

    /// <summary>
    /// The state after the newest entry whose index is a multiple of <see cref="ConsensusFigures.StateCheckEvery"/>, so
    /// that all nodes report the same entry. Empty when this node has not applied that entry since its start.
    /// </summary>
    public StateAt Checkpoint
    {
        get
        {
            var index = applied().Index / ConsensusFigures.StateCheckEvery * ConsensusFigures.StateCheckEvery;
            lock (_gate)
            {
                var state = _states[index % HistoryLength];
                return state.Index == index ? state : default;
            }
        }
    }

    public void RecordApplied(in AppliedPosition position)
    {
        lock (_gate)
        {
            var localState = new StateAt(position.Index, position.StateHash);
            _states[position.Index % HistoryLength] = localState;
            if (_pendingCheck.State.Index == position.Index)
            {
                Compare(_pendingCheck.Leader, _pendingCheck.State, localState);
            }
        }
    }

    public void CheckLeaderState(string leader, in StateAt leaderState)
    {
        // The leader has sent no state.
        if (leaderState.Index == 0)
        {
            return;
        }

        lock (_gate)
        {
            var localState = _states[leaderState.Index % HistoryLength];
            // The ring lacks the entry at startup, or after a snapshot. The current state may then be of that entry.
            if (localState.Index != leaderState.Index)
            {
                localState = Current;
            }

            if (localState.Index == leaderState.Index)
            {
                Compare(leader, leaderState, localState);
            }
            else if (leaderState.Index > applied().Index && applied().Index >= _pendingCheck.State.Index)
            {
                // The leader is ahead, and no earlier check is pending. Compare it when this node reaches that entry.
                // Until then, later states from the leader are ignored, or a lagging node would never reach one.
                _pendingCheck = (leader, leaderState);
            }
        }
    }

    private void Compare(string leader, in StateAt leaderState, in StateAt localState)
    {
        if (leaderState.Hash == localState.Hash)
        {
            measures.StatesCompared.Add();
        }
        else
        {
            stop(
                ExitCode.Corrupt,
                $"after entry {localState.Index} this node's rows have the state hash {localState.Hash}, but those of "
                    + $"the leader {leader} have {leaderState.Hash}: one of the two replicas is wrong, and this one "
                    + "stops; compare with a third node's state hash, and start the wrong one with --rebuild"
            );
        }
    }
}
