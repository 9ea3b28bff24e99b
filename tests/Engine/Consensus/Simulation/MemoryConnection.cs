using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// A TCP connection in memory. Bytes arrive in order, after the network's delay. A cut holds them back, so they may
/// arrive long after their sender has given up or ended.
/// </summary>
internal sealed class MemoryConnection : IPeerSocket
{
    private readonly Direction _requests;
    private readonly Direction _responses;
    private readonly Stream _received;
    private readonly CancellationTokenSource _callerClosed = new();
    private readonly CancellationTokenSource _serverClosed = new();

    public MemoryConnection(Network network, SimulatedProcess caller, SimulatedProcess server)
    {
        (Caller, Server) = (caller, server);
        _requests = new Direction(network, caller, server, Reset, _serverClosed.Cancel);
        _responses = new Direction(network, server, caller, Reset, static () => { });
        _received = _responses.Input.AsStream();
        Served = new ServerEnd(this) { Transport = new Pipes(_requests.Input, _responses) };
        Served.ConnectionClosed = _serverClosed.Token;
    }

    public SimulatedProcess Caller { get; }

    public SimulatedProcess Server { get; }

    /// <summary>What Kestrel would hand to the node.</summary>
    public ConnectionContext Served { get; }

    public bool IsClosedByPeer => _responses.HasEnded;

    public EndPoint Remote => Server.Self.Peer.ToEndPoint();

    /// <summary>Completes when both ends have closed it, and each has learned that.</summary>
    public Task Ended => Task.WhenAll(_requests.Delivering, _responses.Delivering);

    public ValueTask ProtectAsync(Member to, IPeerProtection protection, CancellationToken token) =>
        throw new NotSupportedException("a simulation has no TLS");

    public ValueTask SendAsync(ReadOnlyMemory<byte> frame, CancellationToken token)
    {
        _requests.Send(frame.ToArray());
        return default;
    }

    public async ValueTask<int> ReceiveAsync(Memory<byte> into, CancellationToken token)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(token, _callerClosed.Token);
        try
        {
            return await _received.ReadAsync(into, either.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new IOException("the socket was closed");
        }
    }

    /// <summary>Closes both ends, as a firewall would.</summary>
    public void Reset()
    {
        Dispose();
        Served.Abort();
    }

    public void Dispose()
    {
        _requests.Complete();
        _ = _callerClosed.CancelAsync();
    }

    private sealed record Pipes(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class ServerEnd(MemoryConnection connection) : DefaultConnectionContext
    {
        public override void Abort(ConnectionAbortedException abortReason)
        {
            connection._responses.Complete();
            _ = connection._serverClosed.CancelAsync();
        }
    }

    private sealed class Direction : PipeWriter
    {
        private static readonly TimeSpan _retransmission = NodeCluster.Timeout / 2;

        private readonly Channel<(byte[] Bytes, Task Travel)> _sent = Channel.CreateUnbounded<(byte[], Task)>();
        private readonly Pipe _arrived = new(
            new PipeOptions(pauseWriterThreshold: 0, useSynchronizationContext: false)
        );
        private readonly ArrayBufferWriter<byte> _unflushed = new();
        private readonly Network _network;
        private readonly SimulatedProcess _from;
        private readonly SimulatedProcess _to;
        private readonly Action _reset;
        private volatile bool _hasEnded;

        public Direction(Network network, SimulatedProcess from, SimulatedProcess to, Action reset, Action ended)
        {
            (_network, _from, _to, _reset) = (network, from, to, reset);
            Delivering = DeliverAsync(ended);
        }

        public PipeReader Input => _arrived.Reader;

        public bool HasEnded => _hasEnded;

        public Task Delivering { get; }

        public void Send(byte[] bytes)
        {
            if (_from.IsUp && _network.Disturb(bytes.Length) is { } delay)
            {
                _sent.Writer.TryWrite((bytes, Task.Delay(_network.Delay(_from.Number, _to.Number) + delay)));
            }
            else
            {
                _reset();
            }
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => _unflushed.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => _unflushed.GetSpan(sizeHint);

        public override void Advance(int bytes) => _unflushed.Advance(bytes);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            Send(_unflushed.WrittenSpan.ToArray());
            _unflushed.ResetWrittenCount();
            return default;
        }

        public override void CancelPendingFlush() { }

        public override void Complete(Exception? exception = null) => _sent.Writer.TryComplete();

        private async Task DeliverAsync(Action ended)
        {
            await foreach (var (bytes, travel) in _sent.Reader.ReadAllAsync())
            {
                await travel;
                await PassCutAsync();
                if (_to.Accepts(bytes.Length))
                {
                    await _arrived.Writer.WriteAsync(bytes);
                }
            }

            await PassCutAsync();
            _hasEnded = true;
            await _arrived.Writer.CompleteAsync();
            ended();
        }

        private async Task PassCutAsync()
        {
            while (_network.IsCut(_from.Number, _to.Number) && _to.IsUp)
            {
                await Task.Delay(_retransmission);
            }
        }
    }
}
