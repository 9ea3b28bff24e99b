using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Limits the memory that very long keys use on a node. RocksDB keeps the first key, the last key and the index of each
/// file in memory, so such a key costs about its own length there. Removing such keys can't be rejected, and needs
/// several times as much.
/// </summary>
internal sealed class LongKeyLimit
{
    /// <summary>
    /// Measuring is expensive, because it copies the files' keys. So a measurement is reused for a second, or until the
    /// keys that were accepted since add up to a 16th of the budget.
    /// </summary>
    private const int MeasurementsPerBudget = 16;

    private static readonly TimeSpan _measurementLifetime = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private long _measured;
    private long _measuredAt;

    // Starts high, so that the first write measures.
    private long _acceptedSinceMeasurement = long.MaxValue / 2;

    /// <summary>The memory budget for the keys of the store's files.</summary>
    public long MaxBytes { get; set; } = MemoryPlan.OfProcess.FileIndexes;

    /// <summary>Rejects a write of very long keys while the files' keys exceed their budget.</summary>
    /// <returns>Null if the write is accepted.</returns>
    public Problem? Reject(NodeServices node, long bytes)
    {
        if (bytes == 0)
        {
            return null;
        }

        lock (_gate)
        {
            if (
                _acceptedSinceMeasurement > MaxBytes / MeasurementsPerBudget
                || node.Time.GetElapsedTime(_measuredAt) > _measurementLifetime
            )
            {
                _measured = node.Store.MemoryOfFiles;
                _measuredAt = node.Time.GetTimestamp();
                _acceptedSinceMeasurement = 0;
            }

            if (_measured <= MaxBytes)
            {
                _acceptedSinceMeasurement += bytes;
                return null;
            }
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"keys of more than {FieldLimits.MaximumKeyLength} bytes are rejected, because the keys in the store's "
                + $"files take more than {ByteSize.Format(MaxBytes)} of memory; nothing was done: delete such keys "
                + "and run 'raftctl compact', or give the nodes more memory"
        );
    }
}
