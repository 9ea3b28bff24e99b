using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Monitoring;

/// <summary>A test that needs Prometheus. Without it, the test is skipped before its cluster starts.</summary>
public abstract class PrometheusTests : ClusterTests
{
    private protected override Task<TestCluster> StartClusterAsync()
    {
        PrometheusServer.Require();
        return base.StartClusterAsync();
    }
}
