namespace RaftCluster.Node.Consensus.Telemetry;

/// <summary>The bytes of the frames that this process exchanged with other nodes.</summary>
public static class PeerTraffic
{
    public static Tally Sent { get; } = new();

    public static Tally Received { get; } = new();
}
