namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Tracks when this node last heard from a leader, for the election timeout. A request counts as contact for as long as
/// this node processes it, so that a slow disk is not mistaken for a silent leader. Every append passes here, so it
/// takes no lock.
/// </summary>
internal sealed class LeaderContact(TimeProvider time)
{
    private readonly long _startedAt = time.GetTimestamp();
    private int _requestsInProgress;
    private long _lastContactAt;
    private string? _last;

    /// <summary>The name of the leader that this node last heard from; null if there was none.</summary>
    public string? LastLeader => Volatile.Read(ref _last);

    /// <summary>The time since the node started.</summary>
    public TimeSpan Now => time.GetElapsedTime(_startedAt);

    /// <summary>
    /// The time of the last contact with a leader, counted from the node's start; null if there was none.
    /// </summary>
    public TimeSpan? LastContactAt
    {
        get
        {
            if (Volatile.Read(ref _requestsInProgress) > 0)
            {
                return Now;
            }

            return LastLeader is null ? null : time.GetElapsedTime(_startedAt, Volatile.Read(ref _lastContactAt));
        }
    }

    /// <summary>The time since the last contact with a leader; null if there was none.</summary>
    public TimeSpan? SinceLastContact => LastContactAt is { } at ? Now - at : null;

    public void BeginRequest() => Interlocked.Increment(ref _requestsInProgress);

    /// <summary>Called when the request has been processed.</summary>
    /// <param name="leader">The sender; null when the request was rejected because of its old term.</param>
    public void EndRequest(string? leader)
    {
        if (leader is not null)
        {
            Volatile.Write(ref _lastContactAt, time.GetTimestamp());
            Volatile.Write(ref _last, leader);
        }

        Interlocked.Decrement(ref _requestsInProgress);
    }
}
