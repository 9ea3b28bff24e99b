using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Cli.Up;

/// <summary>Checks that the ports of a local cluster are free, before <c>raftctl up</c> starts its nodes.</summary>
internal static class Ports
{
    /// <exception cref="UpRejectedException">One is taken.</exception>
    internal static void MustBeFree(ClusterLayout layout)
    {
        foreach (var node in layout.Nodes)
        {
            MustBeFree(node, node.Http.Port, "--http-port");
            MustBeFree(node, node.PeerPort, "--peer-port");
        }
    }

    private static void MustBeFree(NodeLayout node, int port, string option)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            probe.Listen();
        }
        catch (SocketException taken)
        {
            throw new UpRejectedException(
                $"port {port}, which {node.Id} needs, can't be listened on: {taken.Message}. Stop the process "
                    + $"that uses it, or start another cluster with {option} and --data."
            );
        }
    }
}
