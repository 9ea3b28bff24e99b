using RaftCluster.Client;

namespace RaftCluster.Replica.Sync;

/// <summary>How many bytes one request carries: fewer after a broken transfer, and more after a good one.</summary>
/// <param name="maximum">The bytes on a good link.</param>
internal sealed class PieceSize(int maximum)
{
    /// <summary>Below this, the headers and the handshake cost as much as the piece.</summary>
    private const int Minimum = 4 << 10;

    private readonly int _maximum = maximum;

    public int Bytes { get; private set; } = maximum;

    /// <summary>Whether a call failed on its way, and not by what a node said of its content.</summary>
    public static bool IsBrokenTransfer(Exception failure) => failure switch
    {
        OperationCanceledException => false,
        RaftClusterException { Problem: { } problem } => problem.Status is 408 or 502 or 504,
        _ => true,
    };

    /// <summary>A piece of some bytes did not get through.</summary>
    public void Shrink(int failed) => Bytes = Math.Max(Minimum, Math.Min(Bytes, failed) / 4);

    /// <summary>A piece got through.</summary>
    public void Grow() => Bytes = Math.Min(_maximum, Bytes + (Bytes / 4));
}
