using System.Net.Sockets;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Makes the kernel close a connection whose client has vanished, as after a change of network. By default TCP would
/// retransmit for a quarter of an hour, and the client's open requests would count against its limit for that long.
/// </summary>
internal static class DeadPeers
{
    /// <summary>Linux's <c>TCP_USER_TIMEOUT</c>: how long sent data may stay unacknowledged.</summary>
    private const int UserTimeoutOption = 18;

    private const int TimeoutMilliseconds = 30_000;

    /// <summary>
    /// Turns on TCP keep-alive and a timeout for a request's connection, unless it has keep-alive already. The timeout
    /// also closes the connection of a live client that reads nothing for that long.
    /// </summary>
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

            // Keep-alive probes cover a connection on which the node has nothing to send: the first after 20 s of
            // silence, and then one every 5 s, until three are unanswered.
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
