namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Lets a feature publish the durations that consensus measures under its own metric names, as the etcd feature does
/// for etcd's dashboards. <see cref="NodeMetrics"/> calls it for each measurement.
/// </summary>
internal interface IConsensusObserver
{
    /// <summary>The log was synced.</summary>
    void RecordSync(TimeSpan took);

    /// <summary>An entry was applied.</summary>
    void RecordApply(TimeSpan took);

    /// <summary>A member responded to a heartbeat.</summary>
    void RecordRoundTrip(string member, TimeSpan took);
}
