using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Network;

/// <summary>
/// A TCP proxy through which one node reaches one port of another. It refuses connections while the target's process is
/// down, as the real port would.
/// </summary>
/// <param name="port">The port that it leads to.</param>
/// <param name="there">The path of the caller's data.</param>
/// <param name="back">The path of the responses.</param>
internal sealed class Door(int port, Direction there, Direction back) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<Passage, bool> _passages = [];
    private Socket? _listener;

    /// <summary>Its own port, also while it is closed.</summary>
    public int Port { get; } = FreePorts.Find(1)[0];

    /// <summary>The address that it leads to.</summary>
    public IPAddress Address { get; init; } = IPAddress.Loopback;

    /// <summary>Starts accepting connections.</summary>
    public void Open()
    {
        lock (_lock)
        {
            if (_listener is not null)
            {
                return;
            }

            _listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            _listener.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            _listener.Bind(new IPEndPoint(IPAddress.Loopback, Port));
            _listener.Listen();
            _ = AcceptAsync(_listener);
        }
    }

    /// <summary>Stops accepting connections.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _listener?.Dispose();
            _listener = null;
        }
    }

    /// <summary>Breaks every connection through it.</summary>
    /// <returns>How many.</returns>
    public int Reset()
    {
        var passages = _passages.Keys.ToList();
        passages.ForEach(passage => passage.Reset());
        return passages.Count;
    }

    /// <summary>Holds back further data on all existing connections. New connections are not affected.</summary>
    public IReadOnlyList<Passage> Hold() => [.. _passages.Keys.Where(passage => passage.Hold())];

    /// <inheritdoc/>
    public void Dispose()
    {
        Close();
        Reset();
    }

    private async Task AcceptAsync(Socket listener)
    {
        try
        {
            while (true)
            {
                _ = CarryAsync(await listener.AcceptAsync());
            }
        }
        catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
        {
            // The listener was closed.
        }
    }

    private async Task CarryAsync(Socket caller)
    {
        using var passage = new Passage(caller, new IPEndPoint(Address, port), there, back);
        _passages.TryAdd(passage, true);
        try
        {
            await passage.CarryAsync();
        }
        finally
        {
            _passages.TryRemove(passage, out _);
        }
    }
}
