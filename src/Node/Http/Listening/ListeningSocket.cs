using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// The socket on which Kestrel accepts clients. It can close while their connections are still served.
/// </summary>
internal sealed class ListeningSocket(TimeProvider time)
{
    private const int SolSocket = 1;
    private const int SoAttachFilter = 26;
    private const int MaxPauses = 20;

    /// <summary>The time for TCP handshakes in progress to complete.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private Socket? _socket;
    private volatile bool _isClosed;

    public bool IsClosed => _isClosed;

    public Socket Bind(EndPoint address) => _socket = SocketTransportOptions.CreateDefaultBoundListenSocket(address);

    /// <summary>
    /// Refuses new connections. Closing a socket resets the connections in its backlog, whose clients may have sent a
    /// write and can't know that nobody read it. So new handshakes are ignored until the backlog is empty. Their
    /// clients retransmit after a second, and are then refused before they have sent anything.
    /// </summary>
    public async Task CloseAsync(CancellationToken cancellation)
    {
        using var socket = _socket!;

        // Without the filter, the best moment is one at which the backlog is empty.
        var mayHaveBacklog =
            (OperatingSystem.IsLinux() && TryIgnoreHandshakes(socket)) || socket.Poll(0, SelectMode.SelectRead);
        for (var pauses = 0; mayHaveBacklog && pauses < MaxPauses; pauses++)
        {
            await Task.Delay(_pause, time, cancellation);
            mayHaveBacklog = socket.Poll(0, SelectMode.SelectRead);
        }

        _isClosed = true;
    }

    private static bool TryIgnoreHandshakes(Socket socket)
    {
        // Classic BPF: load the TCP flags, test SYN, and either drop the packet or keep all of it.
        Instruction[] filter = [new(0x30, 0, 0, 13), new(0x45, 0, 1, 0x02), new(0x06, 0, 0, 0), new(0x06, 0, 0, -1)];
        var pinned = GCHandle.Alloc(filter, GCHandleType.Pinned);
        try
        {
            ReadOnlySpan<nint> program = [filter.Length, pinned.AddrOfPinnedObject()];
            socket.SetRawSocketOption(SolSocket, SoAttachFilter, MemoryMarshal.AsBytes(program));
            return true;
        }
        catch (SocketException)
        {
            // A sandbox may forbid socket filters.
            return false;
        }
        finally
        {
            pinned.Free();
        }
    }

    /// <summary>Linux's <c>sock_filter</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Instruction(ushort Code, byte SkipIfTrue, byte SkipIfFalse, int Operand);
}
