using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Encodes each save of a subscription's progress, as a snapshot of all unfinished events, or as a delta with those
/// that have changed. It writes deltas until together they would be larger than a snapshot, and then a snapshot, which
/// replaces them. So the cost of saving follows what has changed. Sizes are counted in events. Not thread-safe.
/// </summary>
internal sealed class ProgressWriter
{
    /// <summary>The size of a delta's fixed fields, as a number of events.</summary>
    private const int DeltaOverhead = 3;

    /// <summary>The deltas may reach this total size even if a snapshot would be smaller.</summary>
    private const int MinDeltasSize = 64;

    // The size of the deltas since the last snapshot; null before the first snapshot.
    private int? _deltasSize;

    // Whether the store is known to have the last save. A delta is valid only on top of that. A save with an unknown
    // outcome can't be applied after the snapshot that follows it, because a leader appends its proposals in order.
    private bool _isConfirmed;

    /// <summary>Encodes the next save.</summary>
    /// <param name="becomingLetters">Events that the same transaction writes as dead letters.</param>
    public (ProgressPart Part, byte[] Content) Encode(Ledger ledger, IReadOnlySet<PendingEvent> becomingLetters)
    {
        // Null if there is nothing that a delta could build on.
        var storedSize = _isConfirmed ? _deltasSize : null;

        // Until Confirm is called, this save may have failed, and the next one must then be a snapshot.
        _isConfirmed = false;
        _deltasSize = null;
        var size = storedSize + DeltaOverhead + ledger.Window.DeltaCount + becomingLetters.Count;
        var isSnapshot = size is null || size > Math.Max(MinDeltasSize, ledger.Window.SnapshotCount);
        _deltasSize = isSnapshot ? 0 : size;

        // A snapshot is stored as the part named Position.
        var part = isSnapshot ? ProgressPart.Position : ProgressPart.Delta;
        return (part, ledger.TakeDelta(isSnapshot, becomingLetters).ToArray());
    }

    /// <summary>Records that the last encoded save was applied.</summary>
    public void Confirm() => _isConfirmed = true;
}
