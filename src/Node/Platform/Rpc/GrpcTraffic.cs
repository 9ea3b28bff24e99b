using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Platform.Rpc;

/// <summary>The bytes of the messages that this process exchanged with gRPC clients.</summary>
internal static class GrpcTraffic
{
    /// <summary>To clients.</summary>
    public static Tally Sent { get; } = new();

    /// <summary>From clients.</summary>
    public static Tally Received { get; } = new();
}
