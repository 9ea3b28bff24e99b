using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Amazon.S3;
using Amazon.S3.Model;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>
/// Uploads an object from one buffer: a small one in one request, a large one in parts. The object exists only after
/// <see cref="CompleteAsync"/>. The parts of a failed upload stay until <see cref="S3Store.PrepareAsync"/> aborts it.
/// </summary>
internal sealed class S3UploadStream(S3Connection connection, S3Url target, long expectedBytes) : SequentialStream
{
    private const int MaxPartBytes = 1 << 30;
    private const int PartsForEstimate = 5000;
    private const int PartsPerDoubling = 1000;

    private readonly MemoryStream _buffer = new();
    private readonly List<PartETag> _parts = [];

    // The id of the multipart upload; null until the first part is sent.
    private string? _uploadId;
    private long _length;

    public override bool CanWrite => true;

    public override long Length => _length;

    public override long Position
    {
        get => _length;
        set => throw new NotSupportedException();
    }

    private ServerSideEncryptionMethod? Encryption =>
        connection.Options.Encryption is { } method ? ServerSideEncryptionMethod.FindValue(method) : null;

    /// <summary>
    /// The size of a part. S3 allows 10,000 parts, and some servers want them equal. So the first 5,000 have one size,
    /// which is enough for the expected bytes. If the estimate was too low, the next 1,000 parts are twice as large,
    /// the 1,000 after them four times, and so on.
    /// </summary>
    public static int PartBytes(long expectedBytes, int earlierParts)
    {
        var first = Math.Max(S3Connection.PartBytes, (expectedBytes / PartsForEstimate) + 1);
        var doublings = Math.Max(0, (earlierParts / PartsPerDoubling) - (PartsForEstimate / PartsPerDoubling) + 1);
        return (int)Math.Min(MaxPartBytes, first << doublings);
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        _length += buffer.Length;
        while (!buffer.IsEmpty)
        {
            var free = PartBytes(expectedBytes, _parts.Count) - (int)_buffer.Length;
            if (free == 0)
            {
                await SendPartAsync(cancellationToken);
                continue;
            }

            var count = Math.Min(free, buffer.Length);
            _buffer.Write(buffer.Span[..count]);
            buffer = buffer[count..];
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Sends the rest, and makes the object visible.</summary>
    public async Task CompleteAsync(CancellationToken token)
    {
        if (_uploadId is null)
        {
            await SendWholeAsync(token);
            return;
        }

        await SendPartAsync(token);
        var request = new CompleteMultipartUploadRequest
        {
            BucketName = target.Bucket,
            Key = target.Key,
            UploadId = _uploadId,
            PartETags = _parts,
        };
        try
        {
            await connection.TransferAsync(
                $"{target}",
                (client, _, stop) => client.CompleteMultipartUploadAsync(request, stop),
                uploadBytes: 0,
                S3RequestKind.PieceOfUpload,
                token
            );
        }
        catch (S3RejectedException)
        {
            // If the first response was lost, the retry finds no upload, but the object is there.
            if (!await ExistsAsync(token))
            {
                throw;
            }
        }
    }

    /// <summary>Does nothing, because only the last part may be short.</summary>
    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override void Dispose(bool disposing)
    {
        _buffer.Dispose();
        base.Dispose(disposing);
    }

    private Task<PutObjectResponse> SendWholeAsync(CancellationToken token) =>
        connection.TransferAsync(
            $"{target}",
            (client, onProgress, stop) =>
                client.PutObjectAsync(
                    new PutObjectRequest
                    {
                        BucketName = target.Bucket,
                        Key = target.Key,
                        ServerSideEncryptionMethod = Encryption,
                        ServerSideEncryptionKeyManagementServiceKeyId = connection.Options.EncryptionKey,
                        InputStream = new RequestBody(_buffer, onProgress),
                        MD5Digest = BufferedMd5(),
                        UseChunkEncoding = false,
                        DisableDefaultChecksumValidation = true,
                    },
                    stop
                ),
            _buffer.Length,
            S3RequestKind.Whole,
            token
        );

    private async Task SendPartAsync(CancellationToken token)
    {
        _uploadId ??= (
            await connection.SendAsync(
                $"{target}",
                (client, stop) =>
                    client.InitiateMultipartUploadAsync(
                        new InitiateMultipartUploadRequest
                        {
                            BucketName = target.Bucket,
                            Key = target.Key,
                            ServerSideEncryptionMethod = Encryption,
                            ServerSideEncryptionKeyManagementServiceKeyId = connection.Options.EncryptionKey,
                        },
                        stop
                    ),
                token
            )
        ).UploadId;
        var number = _parts.Count + 1;
        var part = await connection.TransferAsync(
            $"{target}",
            (client, onProgress, stop) =>
                client.UploadPartAsync(
                    new UploadPartRequest
                    {
                        BucketName = target.Bucket,
                        Key = target.Key,
                        UploadId = _uploadId,
                        PartNumber = number,
                        InputStream = new RequestBody(_buffer, onProgress),
                        MD5Digest = BufferedMd5(),
                        UseChunkEncoding = false,
                        DisableDefaultChecksumValidation = true,
                    },
                    stop
                ),
            _buffer.Length,
            S3RequestKind.PieceOfUpload,
            token
        );
        _parts.Add(new PartETag(number, part.ETag));
        _buffer.SetLength(0);
    }

    private async Task<bool> ExistsAsync(CancellationToken token)
    {
        try
        {
            var found = await connection.SendAsync(
                $"{target}",
                (client, stop) => client.GetObjectMetadataAsync(target.Bucket, target.Key, stop),
                token
            );
            return found.ContentLength == _length;
        }
        catch (IOException)
        {
            return false;
        }
    }

    [SuppressMessage(
        "Security",
        "CA5351",
        Justification = "Content-MD5 is the checksum that every server of S3 knows."
    )]
    private string BufferedMd5() =>
        Convert.ToBase64String(MD5.HashData(_buffer.GetBuffer().AsSpan(0, (int)_buffer.Length)));

    /// <summary>Reports each read as progress, because the HTTP client reads only as fast as it sends.</summary>
    private sealed class RequestBody(MemoryStream bytes, Action onProgress)
        : MemoryStream(bytes.GetBuffer(), 0, (int)bytes.Length, writable: false)
    {
        // In a derived class, all other ways to read end up here.
        public override int Read(byte[] buffer, int offset, int count)
        {
            onProgress();
            return base.Read(buffer, offset, count);
        }
    }
}
