using RaftCluster.Node.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Whether a node takes very long keys. RocksDB keeps the first key, the last key and the index of each file in memory,
/// so such keys take about their own length there. Their removal can't be refused, and takes several times that.
/// </summary>
internal sealed class LongKeys
{
    /// <summary>A measurement copies those keys. So it serves for this part of the budget, or for a second.</summary>
    private const int Measurements = 16;

    private static readonly TimeSpan _fresh = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private long _measured;
    private long _measuredAt;
    private long _taken = long.MaxValue / 2;

    /// <summary>The memory for the keys of the store's files.</summary>
    public long Most { get; set; } = MemoryPlan.OfProcess.FileIndexes;

    /// <summary>Refuses a write of very long keys while the files' keys take all of their memory.</summary>
    /// <param name="node">This node.</param>
    /// <param name="bytes">The bytes of the write's long keys.</param>
    /// <returns>Null when it is taken.</returns>
    public Problem? Refuse(NodeServices node, long bytes)
    {
        if (bytes == 0)
        {
            return null;
        }

        lock (_gate)
        {
            if (_taken > Most / Measurements || node.Time.GetElapsedTime(_measuredAt) > _fresh)
            {
                (_measured, _measuredAt, _taken) = (node.Store.MemoryOfFiles, node.Time.GetTimestamp(), 0);
            }

            if (_measured <= Most)
            {
                _taken += bytes;
                return null;
            }
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"keys of more than {FieldLimits.MaximumKeyLength} bytes are rejected, because the keys of the store's "
            + $"files take more than {ByteSize.Show(Most)} of memory; nothing was done: delete such keys and run "
            + "'raftctl compact', or give the nodes more memory");
    }
}
