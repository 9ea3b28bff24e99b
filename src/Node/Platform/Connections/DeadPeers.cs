using System.Net.Sockets;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Has the system close a connection whose client is gone without a word, as after a change of network. By default, TCP
/// retransmits for a quarter of an hour.
/// </summary>
internal static class DeadPeers
{
    /// <summary>Linux's <c>TCP_USER_TIMEOUT</c>.</summary>
    private const int UserTimeoutOption = 18;

    private const int TimeoutMilliseconds = 30_000;

    /// <summary>Applies to a request's connection. That also closes if its client reads nothing for as long.</summary>
    public static void Detect(IFeatureCollection request)
    {
        try
        {
            if (
                request.Get<IConnectionSocketFeature>()?.Socket is not { } socket
                || socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive) is not 0
            )
            {
                return;
            }

            // Probes cover a connection on which the node has nothing to send.
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 20);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 5);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 3);
            if (OperatingSystem.IsLinux())
            {
                var timeout = BitConverter.GetBytes(TimeoutMilliseconds);
                socket.SetRawSocketOption((int)ProtocolType.Tcp, UserTimeoutOption, timeout);
            }
        }
        catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
        {
            // The connection has ended already.
        }
    }
}
