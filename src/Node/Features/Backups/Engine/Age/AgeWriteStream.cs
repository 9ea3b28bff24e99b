using System.Security.Cryptography;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>
/// Encrypts what is written to it, in age's format. Only <see cref="CompleteAsync"/> writes the last chunk, so the
/// output of an aborted writer is never a valid file. Writes are asynchronous only, and the target stays open.
/// </summary>
internal sealed class AgeWriteStream : SequentialStream
{
    private readonly Stream _target;
    private readonly ChaCha20Poly1305 _cipher;
    private readonly byte[] _chunk = new byte[AgeCrypto.ChunkBytes + AgeCrypto.TagBytes];
    private readonly byte[] _headerAndNonce;
    private int _buffered;
    private long _chunkIndex;
    private bool _writable = true;

    /// <summary>Starts a file with a new file key. The header is written with the first chunk.</summary>
    public AgeWriteStream(Stream target, AgeRecipients recipients)
    {
        var fileKey = RandomNumberGenerator.GetBytes(AgeCrypto.FileKeyBytes);
        var nonce = RandomNumberGenerator.GetBytes(AgeCrypto.PayloadNonceBytes);
        _target = target;
        _headerAndNonce = [.. AgeHeader.Write(fileKey, recipients), .. nonce];
        _cipher = AgeCrypto.PayloadCipher(fileKey, nonce);
    }

    public override bool CanWrite => _writable;

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        ThrowUnlessWritable();
        while (!buffer.IsEmpty)
        {
            // A full chunk waits for the next byte, because it may be the last one.
            if (_buffered == AgeCrypto.ChunkBytes)
            {
                await WriteChunkAsync(isLast: false, cancellationToken);
            }

            var count = Math.Min(buffer.Length, AgeCrypto.ChunkBytes - _buffered);
            buffer[..count].CopyTo(_chunk.AsMemory(_buffered));
            _buffered += count;
            buffer = buffer[count..];
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Writes the last chunk, which makes the file valid. It does not flush the target.</summary>
    /// <exception cref="InvalidOperationException">The file is complete already, or a write has failed.</exception>
    public async Task CompleteAsync(CancellationToken token)
    {
        ThrowUnlessWritable();
        await WriteChunkAsync(isLast: true, token);
    }

    /// <summary>Does nothing: the format allows no short chunk before the last.</summary>
    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override void Dispose(bool disposing)
    {
        _writable = false;
        _cipher.Dispose();
        base.Dispose(disposing);
    }

    private async Task WriteChunkAsync(bool isLast, CancellationToken token)
    {
        // If the target throws, this stays false. A retry would encrypt with the same nonce again.
        _writable = false;
        if (_chunkIndex == 0)
        {
            await _target.WriteAsync(_headerAndNonce, token);
        }

        var content = _chunk.AsSpan(0, _buffered);
        var tag = _chunk.AsSpan(_buffered, AgeCrypto.TagBytes);
        _cipher.Encrypt(AgeCrypto.ChunkNonce(_chunkIndex++, isLast), content, content, tag);
        await _target.WriteAsync(_chunk.AsMemory(0, _buffered + AgeCrypto.TagBytes), token);
        _buffered = 0;
        _writable = !isLast;
    }

    private void ThrowUnlessWritable()
    {
        if (!_writable)
        {
            throw new InvalidOperationException("The encrypted file is complete, or a write to it has failed.");
        }
    }
}
