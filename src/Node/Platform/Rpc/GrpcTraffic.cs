using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Platform.Rpc;

/// <summary>The bytes of the messages that this process exchanged with gRPC clients.</summary>
internal static class GrpcTraffic
{
    public static Tally Sent { get; } = new();

    public static Tally Received { get; } = new();
}
