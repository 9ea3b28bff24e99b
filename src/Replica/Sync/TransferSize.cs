using RaftCluster.Client;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Adapts how many bytes one request carries: fewer after a broken transfer, and more after a successful one.
/// </summary>
/// <param name="maximum">The bytes on a good link.</param>
internal sealed class TransferSize(int maximum)
{
    /// <summary>Below this, headers and the handshake cost as much as the payload.</summary>
    private const int Minimum = 4 << 10;

    private readonly int _maximum = maximum;

    public int Bytes { get; private set; } = maximum;

    /// <summary>Whether a call failed in transit, rather than being rejected for its content.</summary>
    public static bool IsBrokenTransfer(Exception failure) =>
        failure switch
        {
            OperationCanceledException => false,
            // Request timeout, bad gateway and gateway timeout.
            RaftClusterException { Problem: { } problem } => problem.Status is 408 or 502 or 504,
            _ => true,
        };

    /// <summary>
    /// Reduces the size to a quarter, or less, after a transfer of <paramref name="failed"/> bytes broke.
    /// </summary>
    public void Shrink(int failed) => Bytes = Math.Max(Minimum, Math.Min(Bytes, failed) / 4);

    public void Grow() => Bytes = Math.Min(_maximum, Bytes + (Bytes / 4));
}
