using Amazon.S3;
using Amazon.S3.Model;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>
/// Reads an object in ranges, and fetches the next range while the caller reads one. A failed request is retried for
/// its range only. Reads block, because only the offline commands use it.
/// </summary>
internal sealed class S3DownloadStream : SequentialStream
{
    private const int RangeBytes = 4 << 20;

    private readonly S3Connection _connection;
    private readonly S3Url _source;
    private readonly long _length;
    private readonly CancellationTokenSource _closed = new();
    private Task<byte[]> _nextRange;
    private ReadOnlyMemory<byte> _unread;
    private long _position;

    /// <summary>Starts to fetch an object of a known length.</summary>
    public S3DownloadStream(S3Connection connection, S3Url source, long length)
    {
        _connection = connection;
        _source = source;
        _length = length;
        _nextRange = Fetch(offset: 0);
    }

    public override bool CanRead => true;

    public override long Length => _length;

    public override long Position
    {
        get => _position;
        set
        {
            DiscardNextRange();
            (_position, _unread, _nextRange) = (value, default, Fetch(value));
        }
    }

    public override int Read(Span<byte> buffer)
    {
        if (_unread.IsEmpty)
        {
            _unread = _nextRange.GetAwaiter().GetResult();
            _nextRange = Fetch(_position + _unread.Length);
        }

        var count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        _position += count;
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing && !_closed.IsCancellationRequested)
        {
            _closed.Cancel();
            DiscardNextRange();
            _closed.Dispose();
        }

        base.Dispose(disposing);
    }

    private void DiscardNextRange() =>
        ((Task)_nextRange).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();

    private Task<byte[]> Fetch(long offset)
    {
        var count = (int)Math.Min(RangeBytes, _length - offset);
        return count == 0
            ? Task.FromResult<byte[]>([])
            : _connection.TransferAsync(
                $"{_source}",
                (client, onProgress, stop) => ReadRangeAsync(client, offset, count, onProgress, stop),
                uploadBytes: 0,
                S3RequestKind.PieceOfDownload,
                _closed.Token
            );
    }

    private async Task<byte[]> ReadRangeAsync(
        AmazonS3Client client,
        long offset,
        int count,
        Action onProgress,
        CancellationToken token
    )
    {
        var request = new GetObjectRequest
        {
            BucketName = _source.Bucket,
            Key = _source.Key,
            ByteRange = new ByteRange(offset, offset + count - 1),
        };
        using var response = await client.GetObjectAsync(request, token);
        // The connection sees only the bytes that this method returns, so the response is checked here.
        S3Responses.Check(response);
        if (response.ContentLength > count)
        {
            throw new IOException($"the response has {response.ContentLength} bytes for a range of {count}");
        }

        var bytes = new byte[count];
        for (var at = 0; at < count; )
        {
            onProgress();
            at += await response.ResponseStream.ReadAtLeastAsync(
                bytes.AsMemory(at),
                minimumBytes: 1,
                cancellationToken: token
            );
        }

        return bytes;
    }
}
