using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Bench.Sites;

/// <summary>Forwards connections on loopback to a server, and counts their bytes in both directions.</summary>
internal sealed class CountingProxy : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private long _bytes;

    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>How long it holds what it has read. That suits short messages only.</summary>
    public TimeSpan Delay { get; init; }

    /// <returns>The proxy's URL.</returns>
    public string Start(IPEndPoint server)
    {
        _listener.Start();
        _ = AcceptAsync(server);
        return $"http://{_listener.LocalEndpoint}";
    }

    public void Dispose() => _listener.Dispose();

    // It ends with an exception when the listener is disposed.
    private async Task AcceptAsync(IPEndPoint server)
    {
        while (true)
        {
            _ = ForwardAsync(await _listener.AcceptTcpClientAsync(), server);
        }
    }

    private async Task ForwardAsync(TcpClient accepted, IPEndPoint server)
    {
        using var caller = accepted;
        using var callee = new TcpClient { NoDelay = true };
        caller.NoDelay = true;
        await callee.ConnectAsync(server);
        await Task.WhenAny(
            CopyAsync(caller.GetStream(), callee.GetStream()),
            CopyAsync(callee.GetStream(), caller.GetStream())
        );
    }

    private async Task CopyAsync(NetworkStream from, NetworkStream to)
    {
        var buffer = new byte[64 << 10];
        while (await from.ReadAsync(buffer) is > 0 and var length)
        {
            Interlocked.Add(ref _bytes, length);
            await Task.Delay(Delay);
            await to.WriteAsync(buffer.AsMemory(0, length));
        }
    }
}
