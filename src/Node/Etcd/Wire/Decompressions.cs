using RaftCluster.Node.Api;

namespace RaftCluster.Node.Etcd.Wire;

/// <summary>
/// Gives compressed messages their turns, equally for each caller. They cost their sender a thousandth of what they
/// cost the node, so together they get one long message at a time.
/// </summary>
internal sealed class Decompressions
{
    /// <summary>Deflate's highest ratio.</summary>
    private const int Growth = 1032;

    private readonly FairQueue<string> _queue = new(GrpcFrames.LongestMessage);

    /// <summary>Runs the decompression of a message in its turn.</summary>
    /// <param name="caller">Who shares the turns.</param>
    /// <param name="length">The length of the compressed message.</param>
    /// <param name="decompress">Does the work.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<T> RunAsync<T>(string caller, long length, Func<T> decompress, CancellationToken stop)
    {
        var cost = Math.Min(length * Growth, GrpcFrames.LongestMessage);
        if (!await _queue.EnterAsync(caller, cost, stop))
        {
            throw new OperationCanceledException(stop);
        }

        try
        {
            // The thread that has received the message also serves other connections.
            await Task.Yield();
            return decompress();
        }
        finally
        {
            _queue.Leave(cost);
        }
    }
}
