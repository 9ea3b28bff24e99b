using System.Buffers;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Reads another site's response to a request for its changes, one <see cref="SitePage"/>, in chunks. A page has
/// complete transactions, and one of them can be larger than the node's memory.
/// </summary>
/// <param name="maxBytes">The approximate length of a chunk.</param>
internal sealed class PageBody(int maxBytes, TimeProvider time) : IDisposable
{
    /// <summary>The buffer starts at no more than this size, whatever length the response declares.</summary>
    private const int MaxInitialBufferBytes = 4 << 20;

    /// <summary>
    /// A chunk can end in the middle of a change. The joiner returns only complete changes, and retains the rest for
    /// the next chunk.
    /// </summary>
    private readonly ChangeJoiner _joiner = new();

    private ArrayBufferWriter<byte> _bytes = null!;
    private HttpResponseMessage? _response;
    private Stream _body = Stream.Null;
    private TimeSpan _idleTimeout;

    public bool IsAtEnd { get; private set; }

    /// <summary>Reads only the head, so that the link can act on it while the changes are on their way.</summary>
    /// <param name="response">The response, which it disposes.</param>
    /// <param name="idleTimeout">How long the connection may be idle.</param>
    public async Task<SitePage> ReadHeadAsync(
        HttpResponseMessage response,
        TimeSpan idleTimeout,
        CancellationToken stop
    )
    {
        _response = response;
        _idleTimeout = idleTimeout;
        // The extra byte leaves space for the read that finds the end, so the buffer need not grow for it.
        _bytes = new((int)Math.Min(response.Content.Headers.ContentLength ?? maxBytes, MaxInitialBufferBytes) + 1);
        _body = await response.Content.ReadAsStreamAsync(stop);

        // The first bytes have the head's length.
        await FillAsync(SitePage.StartOfChanges([]), stop);
        await FillAsync(SitePage.StartOfChanges(_bytes.WrittenSpan), stop);
        return SitePage.Read(_bytes.WrittenMemory) with { Changes = default };
    }

    /// <summary>Reads the changes that follow the head.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadFirstAsync(CancellationToken stop)
    {
        await FillAsync(maxBytes, stop);
        var changes = _bytes.WrittenMemory[(int)SitePage.StartOfChanges(_bytes.WrittenSpan)..];

        // A page that was read to its end has no partial change, so it needs no joining.
        return IsAtEnd ? changes : _joiner.Add(changes.Span, isLast: false);
    }

    /// <summary>Reads the next changes.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(CancellationToken stop)
    {
        _bytes.ResetWrittenCount();
        await FillAsync(maxBytes, stop);
        return _joiner.Add(_bytes.WrittenSpan, IsAtEnd);
    }

    public void Dispose()
    {
        _body.Dispose();
        _response?.Dispose();
    }

    // Reads until the buffer has this length or the body ends. Each read restarts the idle timeout.
    private async Task FillAsync(long length, CancellationToken stop)
    {
        using var limit = new TimeLimit(_idleTimeout, time, stop);
        while (!IsAtEnd && _bytes.WrittenCount < length)
        {
            limit.CancelAfter(_idleTimeout);
            var read = await _body.ReadAsync(_bytes.GetMemory(), limit.Token);
            _bytes.Advance(read);
            IsAtEnd = read == 0;
        }
    }
}
