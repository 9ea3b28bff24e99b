namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Lets a feature publish the durations that consensus measures under its own metric names, as the etcd feature does
/// for etcd's dashboards. <see cref="NodeMetrics"/> calls it for each measurement.
/// </summary>
internal interface IConsensusObserver
{
    void RecordSync(TimeSpan took);

    void RecordApply(TimeSpan took);

    void RecordRoundTrip(string member, TimeSpan took);
}
