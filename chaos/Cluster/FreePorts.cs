using System.Globalization;
using System.Net;
using System.Net.Sockets;

#if TESTS
namespace RaftCluster.Tests;

#else
namespace RaftCluster.Chaos.Cluster;

#endif

/// <summary>
/// Allocates loopback ports for servers that start soon and may restart later. The ports are below Linux's ephemeral
/// range (<c>ip_local_port_range</c>, from 32768), so no outgoing connection can take one before a server starts or
/// while it is down. On a shared machine, <c>RAFT_TEST_PORTS</c> specifies another range, such as 20000-20999.
/// </summary>
/// <remarks>
/// The port of a stopped server looks free. So a process takes its ports from blocks that it has claimed, by listening
/// on each block's first port until it exits.
/// </remarks>
internal static class FreePorts
{
    private const int BlockSize = 250;

    private static readonly Lock _gate = new();
    private static readonly (int First, int End) _range = Range(Environment.GetEnvironmentVariable("RAFT_TEST_PORTS"));
    private static readonly Queue<(int First, Socket Claim)> _blocks = [];

    // The unused part of the current block.
    private static int _next;
    private static int _end;

    /// <summary>Finds the given number of distinct free ports.</summary>
    public static int[] Find(int count) => [.. Enumerable.Range(0, count).Select(_ => FindRow(1))];

    /// <summary>Finds a run of consecutive free ports, and returns the first.</summary>
    public static int FindRow(int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(count, BlockSize);
        lock (_gate)
        {
            while (true)
            {
                if (_next + count > _end)
                {
                    TakeNextBlock();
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

    /// <summary>Claims another block. When none is left, it reuses the one that it used longest ago.</summary>
    private static void TakeNextBlock()
    {
        var firsts = Enumerable
            .Range(0, (_range.End - _range.First) / BlockSize)
            .Select(number => _range.First + (number * BlockSize));
        foreach (var first in firsts.Shuffle())
        {
            if (TryClaim(first) is { } claim)
            {
                Use((first, claim));
                return;
            }
        }

        if (!_blocks.TryDequeue(out var oldest))
        {
            throw new IOException($"no block of {BlockSize} ports is free from {_range.First} to {_range.End - 1}");
        }

        Use(oldest);

        static void Use((int First, Socket Claim) block)
        {
            _blocks.Enqueue(block);
            (_next, _end) = (block.First + 1, block.First + BlockSize);
        }
    }

    private static Socket? TryClaim(int port)
    {
        var claim = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            claim.Bind(new IPEndPoint(IPAddress.Loopback, port));
            claim.Listen();
            return claim;
        }
        catch (SocketException taken) when (IsTaken(taken))
        {
            claim.Dispose();
            return null;
        }
    }

    // Windows denies access to a port that is reserved, or that another socket has exclusively.
    private static bool IsTaken(SocketException failure) =>
        failure.SocketErrorCode is SocketError.AddressAlreadyInUse or SocketError.AccessDenied;

    private static (int First, int End) Range(string? stated) =>
        stated?.Split('-') is [var first, var last]
            ? (int.Parse(first, CultureInfo.InvariantCulture), int.Parse(last, CultureInfo.InvariantCulture) + 1)
            : (10_000, 32_000);

    /// <summary>Whether nothing listens on a port.</summary>
    public static bool IsFree(int port)
    {
        // The probe does not listen: a process that another thread is starting briefly inherits the socket, which would
        // keep the port in use.
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException taken) when (IsTaken(taken))
        {
            return false;
        }
    }
}
