namespace RaftCluster.Bench.Load;

/// <summary>
/// One connection to a server, with up to <see cref="Slots"/> requests in flight. One thread drives it with blocking
/// calls, which is the cheapest way to wait on a machine that is shared with the servers.
/// </summary>
internal interface IConnection : IDisposable
{
    /// <summary>How many requests may be in flight.</summary>
    int Slots { get; }

    /// <summary>Sends one request.</summary>
    /// <param name="slot">A slot with nothing in flight, from 0.</param>
    /// <param name="row">The row it is about.</param>
    void Send(int slot, int row);

    /// <summary>Waits for the next response, of whichever slot.</summary>
    /// <exception cref="System.Net.Sockets.SocketException">
    /// The connection broke, or nothing came for a long time.
    /// </exception>
    /// <exception cref="IOException">The server closed the connection, or violated the protocol.</exception>
    Answer Receive();
}

/// <summary>The result of one request.</summary>
/// <param name="Slot">The slot that is free again.</param>
/// <param name="Good">
/// Whether it was what the request asked for: the right status, and the row's whole value for a get.
/// </param>
/// <param name="Status">Its HTTP status; 0 over gRPC.</param>
internal readonly record struct Answer(int Slot, bool Good, int Status = 0);
