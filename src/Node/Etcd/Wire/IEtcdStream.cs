using Google.Protobuf;

namespace RaftCluster.Node.Etcd.Wire;

/// <summary>The messages of one call in both directions, by gRPC or as JSON.</summary>
internal interface IEtcdStream
{
    /// <summary>Reads the client's next message.</summary>
    /// <param name="parser">Reads it.</param>
    /// <param name="stop">Ends the wait for it; by itself that ends when the client is gone.</param>
    /// <returns>The message, null when the client sends no more; or what is wrong with what came.</returns>
    ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(MessageParser<T> parser, CancellationToken stop = default)
        where T : class, IMessage<T>;

    /// <summary>Reads the client's only message without a wait.</summary>
    /// <returns>As <see cref="ReadAsync"/>; null, and nothing was read, unless the message and the end of the client's side are there.</returns>
    (T? Message, EtcdStatus? Fault)? TryReadOnly<T>(MessageParser<T> parser)
        where T : class, IMessage<T>;

    /// <summary>Waits until the client has ended its side. An answer before that would end the call in its middle.</summary>
    ValueTask EndReadingAsync(CancellationToken stop);

    /// <summary>Writes a message, and waits until the connection has taken it.</summary>
    ValueTask WriteAsync(IMessage message);

    /// <summary>Ends the call in its middle if its client has taken nothing for so long.</summary>
    void AbortIfStalled(TimeSpan limit);

    /// <summary>Ends the call once its client has read nothing for too long, until the result is disposed.</summary>
    ITimer AbortWhenStalled(TimeProvider time)
    {
        var period = TimeSpan.FromSeconds(10);
        return time.CreateTimer(_ => AbortIfStalled(EtcdLimits.LongestStall), null, period, period);
    }
}
