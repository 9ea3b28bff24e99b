using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Devices;

internal static class DeviceSeries
{
    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition UploadWrites = _all.Counter(
        "raftcluster_upload_writes_total",
        "Writes that devices uploaded while this node was the leader, by outcome: applied, or the rejection code.",
        10, // The maximum number of series: one for each outcome.
        "outcome"
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
