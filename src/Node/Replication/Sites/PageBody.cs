using System.Buffers;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Streams the body of one <see cref="SitePage"/> in chunks. A page has complete transactions, and one of them can be
/// larger than the node's memory.
/// </summary>
/// <param name="mostBytes">The approximate length of a chunk.</param>
/// <param name="time">Measures the idle timeout.</param>
internal sealed class PageBody(int mostBytes, TimeProvider time) : IDisposable
{
    private readonly ChangeJoiner _joiner = new();
    private ArrayBufferWriter<byte> _bytes = null!;
    private HttpResponseMessage? _answer;
    private Stream _body = Stream.Null;
    private TimeSpan _silence;

    /// <summary>Whether all changes were read.</summary>
    public bool IsAtEnd { get; private set; }

    /// <summary>Reads the head and the first changes.</summary>
    /// <param name="answer">The response, which it disposes.</param>
    /// <param name="format">The newest format that this site accepts.</param>
    /// <param name="silence">How long the connection may be idle.</param>
    /// <param name="stop">Cancels the read.</param>
    public async Task<SitePage> BeginAsync(
        HttpResponseMessage answer, byte format, TimeSpan silence, CancellationToken stop)
    {
        _answer = answer;
_silence = silence;
        _bytes = new((int)Math.Min(answer.Content.Headers.ContentLength ?? mostBytes, 4 << 20) + 1);
        _body = await answer.Content.ReadAsStreamAsync(stop);
        await FillAsync(mostBytes, stop);
        await FillAsync(SitePage.StartOfChanges(_bytes.WrittenSpan), stop);
        var page = SitePage.Read(_bytes.WrittenMemory, format);
        return IsAtEnd ? page : page with { Changes = _joiner.Add(page.Changes.Span, isLast: false) };
    }

    /// <summary>Reads the next changes.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(CancellationToken stop)
    {
        _bytes.ResetWrittenCount();
        await FillAsync(mostBytes, stop);
        return _joiner.Add(_bytes.WrittenSpan, IsAtEnd);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _body.Dispose();
        _answer?.Dispose();
    }

    private async Task FillAsync(long length, CancellationToken stop)
    {
        using var limit = new TimeLimit(_silence, time, stop);
        while (!IsAtEnd && _bytes.WrittenCount < length)
        {
            limit.CancelAfter(_silence);
            var read = await _body.ReadAsync(_bytes.GetMemory(), limit.Token);
            _bytes.Advance(read);
            IsAtEnd = read == 0;
        }
    }
}
