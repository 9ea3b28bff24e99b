namespace RaftCluster.Node.Core.Leases;

public abstract record LeaseResponse
{
    private LeaseResponse() { }

    /// <summary>The lease is alive.</summary>
    /// <param name="Ttl">Its TTL: how long it lives without a keep-alive.</param>
    /// <param name="Remaining">The minimum time that it has left.</param>
    public sealed record Alive(TimeSpan Ttl, TimeSpan Remaining) : LeaseResponse;

    public sealed record Absent : LeaseResponse;

    /// <summary>
    /// The lease has expired and its end is proposed. It can't be kept alive meanwhile, whatever the outcome.
    /// </summary>
    public sealed record Ending : LeaseResponse;

    /// <summary>It was not renewed, because the disk has no space for the new records of its shared rows.</summary>
    /// <param name="Why">What the disk lacks.</param>
    public sealed record NoSpace(string Why) : LeaseResponse;

    /// <summary>It was not renewed, because that needs a log entry, and the only voter's rows are corrupt.</summary>
    public sealed record Blocked : LeaseResponse;

    /// <summary>
    /// The request should be tried again. This node does not lead, or could not confirm its leadership in time. A
    /// renewal that writes shared rows also gets this if its proposal has failed or has an unknown outcome, or if the
    /// site has not established its writer id in time.
    /// </summary>
    public sealed record NotLeader : LeaseResponse;
}
