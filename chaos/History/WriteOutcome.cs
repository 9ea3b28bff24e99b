namespace RaftCluster.Chaos.History;

/// <summary>The outcome of a write, as its client knows it.</summary>
internal abstract record WriteOutcome
{
    private WriteOutcome() { }

    /// <summary>The node acknowledged the write.</summary>
    /// <param name="Revision">The revision it was given.</param>
    /// <param name="Version">How many changes the row has seen.</param>
    public sealed record Acknowledged(long Revision, long Version) : WriteOutcome;

    /// <summary>The node reported that nothing was done, or could not be reached.</summary>
    public sealed record Refused(string Why) : WriteOutcome;

    /// <summary>The outcome is unknown.</summary>
    public sealed record Unknown(string Why) : WriteOutcome;

    /// <summary>An invalid response, which does not report the write's outcome.</summary>
    public sealed record Fault(string Why) : WriteOutcome;
}
