using Google.Protobuf;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// The messages of one etcd call in both directions. It hides whether they travel by gRPC, as JSON over HTTP, or over a
/// WebSocket.
/// </summary>
internal interface IEtcdStream
{
    /// <summary>Reads the client's next message.</summary>
    /// <param name="stop">Cancels the wait. By default the wait ends when the client is gone.</param>
    /// <returns>The message or the error. Both are null when the client has finished sending.</returns>
    ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(MessageParser<T> parser, CancellationToken stop = default)
        where T : class, IMessage<T>;

    /// <summary>Reads the client's only message without waiting.</summary>
    /// <returns>
    /// As <see cref="ReadAsync"/>. Null, with nothing consumed, unless both the message and the end of the client's
    /// stream have arrived.
    /// </returns>
    (T? Message, EtcdStatus? Fault)? TryReadSingle<T>(MessageParser<T> parser)
        where T : class, IMessage<T>;

    /// <summary>Reads the client's only message, for as long as its bytes arrive.</summary>
    /// <returns>As <see cref="ReadAsync"/>.</returns>
    ValueTask<(T? Message, EtcdStatus? Fault)> ReadSingleAsync<T>(MessageParser<T> parser, CancellationToken stop)
        where T : class, IMessage<T> => ReadAsync(parser, stop);

    /// <summary>Waits until the client has finished sending. An earlier response would cut the call off.</summary>
    ValueTask EndReadingAsync(CancellationToken stop);

    /// <summary>Writes a message, and waits until the connection has accepted it.</summary>
    ValueTask WriteAsync(IMessage message);

    /// <summary>
    /// Aborts the call if a write has already been blocked for this long. It checks once, and does not wait.
    /// </summary>
    void AbortIfStalled(TimeSpan limit);

    /// <summary>
    /// Starts a timer that aborts the call when its client has read nothing for too long. Dispose the timer to stop it.
    /// </summary>
    ITimer AbortWhenStalled(TimeProvider time)
    {
        var period = TimeSpan.FromSeconds(10);
        return time.CreateTimer(_ => AbortIfStalled(EtcdLimits.MaxStall), null, period, period);
    }
}
