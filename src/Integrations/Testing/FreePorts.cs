using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Testing;

/// <summary>
/// Finds free ports below the ephemeral range, so that no outgoing connection takes the port of a killed node.
/// </summary>
internal static class FreePorts
{
    private const int First = 20_000;
    private const int Count = 12_000;

    // Counts the ports that were tried. It starts at random, so that parallel processes seldom try the same ones.
    private static int _cursor = Random.Shared.Next(Count);

    /// <summary>Returns free ports. This process reuses a port only after it has gone through all others.</summary>
    internal static int[] Find(int count)
    {
        int[] ports =
        [
            .. Enumerable
                .Range(0, Count)
                .Select(_ => First + (Interlocked.Increment(ref _cursor) % Count))
                .Where(IsFree)
                .Take(count),
        ];
        return ports.Length == count ? ports : throw new IOException("No ports are free on 127.0.0.1.");
    }

    private static bool IsFree(int port)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
