namespace RaftCluster.Node.Consensus;

/// <summary>The operator's commands that change the leader.</summary>
public interface ILeadership
{
    /// <summary>
    /// Hands the leadership over, if this node has it. Writes wait from the moment when the leader stops accepting them
    /// until the other node leads. If the transfer fails, this node continues to lead.
    /// </summary>
    /// <param name="to">The id of the node that is to lead; null for the one with the longest log.</param>
    /// <param name="cancellation">
    /// Cancels the caller's wait. A transfer that has started is still finished, in bounded time.
    /// </param>
    ValueTask<LeadershipResult> HandOverAsync(string? to, CancellationToken cancellation);

    /// <summary>
    /// Makes this node campaign, even if automatic failover is off. It is rejected if another node proves that it still
    /// leads.
    /// </summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    ValueTask<LeadershipResult> FailOverAsync(CancellationToken cancellation);

    /// <summary>
    /// Drains this node, or ends that. A drained node hands over the leadership and does not stand for election. It
    /// still votes and replicates, and stays drained across restarts.
    /// </summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    ValueTask<LeadershipResult> DrainAsync(bool drained, CancellationToken cancellation);
}

public abstract record LeadershipResult
{
    private LeadershipResult() { }

    /// <summary>Whether a command that did not succeed may have started an election, which can't be undone.</summary>
    public bool HasCampaign { get; init; }

    /// <summary>The command succeeded.</summary>
    /// <param name="Leader">The current leader; null when none is known.</param>
    public sealed record Done(Member? Leader) : LeadershipResult;

    /// <summary>Nothing was done, because this node does not lead. Send the command to the leader.</summary>
    public sealed record NotLeader : LeadershipResult;

    /// <summary>It can't be done now.</summary>
    /// <param name="Why">The reason, as a sentence without a full stop.</param>
    public sealed record Rejected(string Why) : LeadershipResult;
}
