using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// The latest term in which a member was seen, and the last committed index that it had. A member that keeps its disk
/// never falls below either, so one that does has lost data. Thread-safe.
/// </summary>
internal sealed class Watermark
{
    private readonly Lock _gate = new();
    private LogMark _mark;

    /// <summary>Both, as far as this process has seen them.</summary>
    public LogMark Mark
    {
        get
        {
            lock (_gate)
            {
                return _mark;
            }
        }
    }

    /// <summary>
    /// Records that the member is in a term, and has a committed entry on its disk. The term and the index each keep
    /// their highest value.
    /// </summary>
    public void Raise(long term, long index)
    {
        lock (_gate)
        {
            _mark = _mark.Join(new LogMark(term, index));
        }
    }
}
