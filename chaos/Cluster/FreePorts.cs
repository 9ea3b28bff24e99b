using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Chaos.Cluster;

/// <summary>
/// Allocates loopback ports for servers that start soon and may restart later. The ports are below Linux's ephemeral
/// range (<c>ip_local_port_range</c>, from 32768), so no outgoing connection can take one before a server starts or
/// while it is down. On a shared machine, <c>RAFT_TEST_PORTS</c> specifies another range, such as 20000-20999.
/// </summary>
internal static class FreePorts
{
    private static readonly Lock _gate = new();
    private static readonly (int First, int End) _range = Range(Environment.GetEnvironmentVariable("RAFT_TEST_PORTS"));

    /// <summary>Where the search continues. A port is not reused until all others have been handed out.</summary>
    private static int _next = Random.Shared.Next(_range.First, _range.End);

    /// <summary>Finds the given number of distinct free ports.</summary>
    public static int[] Find(int count) => [.. Enumerable.Range(0, count).Select(_ => FindRow(1))];

    /// <summary>Finds a run of consecutive free ports, and returns the first.</summary>
    public static int FindRow(int count)
    {
        lock (_gate)
        {
            while (true)
            {
                if (_next + count > _range.End)
                {
                    _next = _range.First;
                }

                var first = _next;
                var taken = Enumerable.Range(first, count).FirstOrDefault(port => !IsFree(port));
                _next = taken == 0 ? first + count : taken + 1;
                if (taken == 0)
                {
                    return first;
                }
            }
        }
    }

    private static (int First, int End) Range(string? stated) =>
        stated?.Split('-') is [var first, var last]
            ? (int.Parse(first, CultureInfo.InvariantCulture), int.Parse(last, CultureInfo.InvariantCulture) + 1)
            : (10_000, 32_000);

    private static bool IsFree(int port)
    {
        // The probe does not listen: a process that another thread is starting briefly inherits the socket, which would
        // keep the port in use.
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
