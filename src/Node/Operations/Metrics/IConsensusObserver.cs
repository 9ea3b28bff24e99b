namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Receives the durations that consensus measures, to publish them under other names.</summary>
internal interface IConsensusObserver
{
    /// <summary>The log was synced.</summary>
    void RecordSync(TimeSpan took);

    /// <summary>An entry was applied.</summary>
    void RecordApply(TimeSpan took);

    /// <summary>A member responded to a heartbeat.</summary>
    void RecordRoundTrip(string member, TimeSpan took);
}
