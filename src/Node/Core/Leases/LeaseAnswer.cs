namespace RaftCluster.Node.Core.Leases;

/// <summary>The state of a lease, as the leader reports it.</summary>
public abstract record LeaseAnswer
{
    private LeaseAnswer() { }

    /// <summary>The lease is alive.</summary>
    /// <param name="Ttl">Its TTL: how long it lives without a keep-alive.</param>
    /// <param name="Remaining">The minimum time that it has left.</param>
    public sealed record Alive(TimeSpan Ttl, TimeSpan Remaining) : LeaseAnswer;

    /// <summary>There is no such lease.</summary>
    public sealed record Absent : LeaseAnswer;

    /// <summary>
    /// The lease has expired and its end is proposed. It can't be kept alive meanwhile, whatever the outcome.
    /// </summary>
    public sealed record Ending : LeaseAnswer;

    /// <summary>It was not renewed, because the disk has no space for the new records of its shared rows.</summary>
    /// <param name="Why">What the disk lacks.</param>
    public sealed record NoRoom(string Why) : LeaseAnswer;

    /// <summary>This node does not lead, or could not confirm its leadership in time.</summary>
    public sealed record NotLeader : LeaseAnswer;
}
