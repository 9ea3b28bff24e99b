using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Chaos.Cluster;

/// <summary>
/// Loopback ports for servers that start soon, and again later. All lie below those that Linux gives to connections by
/// itself (<c>ip_local_port_range</c>, from 32768): a connection that begins meanwhile, or while a server is down,
/// can't take them. <c>RAFT_TEST_PORTS</c> states another range, as 20000-20999, where several people share a machine.
/// </summary>
internal static class FreePorts
{
    private static readonly Lock _gate = new();
    private static readonly (int First, int End) _range = Range(Environment.GetEnvironmentVariable("RAFT_TEST_PORTS"));

    /// <summary>Where the search goes on: what was given once is not given again until all others were.</summary>
    private static int _next = Random.Shared.Next(_range.First, _range.End);

    /// <summary>So many that nobody uses, all different.</summary>
    public static int[] Find(int count) => [.. Enumerable.Range(0, count).Select(_ => FindRow(1))];

    /// <summary>The first of so many neighbours that nobody uses.</summary>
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
        // The probe does not listen: a process that another thread starts just now has a copy of it for a moment, which
        // would keep the port.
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
