using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Writes a backup into a stream, at a bounded rate: first the header, then the parts, and then the end. A part is a
/// file of the store or a piece of streamed content. It starts with a byte for its kind, and ends with the SHA-256 of
/// its content. The header and the end are each followed by the SHA-256 of everything so far.
/// </summary>
internal sealed class BackupWriter(Stream target, TokenBucket? rate = null) : IDisposable
{
    /// <summary>
    /// Small enough to stay out of the large object heap, and below what a rate limiter grants at once.
    /// </summary>
    private const int ChunkBytes = 64 << 10;

    // Higher qualities cost several times the processor time, and the window holds a whole piece.
    private const int BrotliQuality = 3;
    private const int BrotliWindowBits = 20;

    private readonly IncrementalHash _totalHash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly IncrementalHash _partHash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _chunk = new byte[ChunkBytes];
    private BackupHeader? _header;

    public long Written { get; private set; }

    /// <summary>The tick at which the target last took bytes.</summary>
    public long WrittenAt { get; private set; } = Environment.TickCount64;

    /// <summary>Writes the header. Must be called first.</summary>
    public async ValueTask BeginAsync(BackupHeader header, CancellationToken token)
    {
        _header = header;
        var json = header.ToJson();
        var bytes = new byte[BackupFormat.FixedBytes + json.Length];

        BackupFormat.Magic.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(BackupFormat.FormatOffset), header.Format);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(BackupFormat.HeaderLengthOffset), json.Length);
        json.CopyTo(bytes, BackupFormat.FixedBytes);
        await WriteAsync(bytes, token);
        await WriteAsync(_totalHash.GetCurrentHash(), token);
    }

    /// <summary>Writes a file of the store.</summary>
    /// <exception cref="IOException">It can't be read, or became shorter.</exception>
    public async ValueTask WriteFileAsync(BackupFile file, string path, CancellationToken token)
    {
        await BeginFileAsync(file, token);
        using var handle = File.OpenHandle(path);
        for (var at = 0L; at < file.Length; )
        {
            var length = (int)Math.Min(ChunkBytes, file.Length - at);
            var read = await RandomAccess.ReadAsync(handle, _chunk.AsMemory(0, length), at, token);
            if (read == 0)
            {
                throw new IOException($"{path} ends at byte {at}, before its expected length of {file.Length}");
            }

            await WritePartBytesAsync(_chunk.AsMemory(0, read), token);
            at += read;
        }

        await WriteAsync(_partHash.GetHashAndReset(), token);
    }

    /// <summary>Writes a file that is in memory.</summary>
    public async ValueTask WriteContentAsync(BackupFile file, byte[] content, CancellationToken token)
    {
        await BeginFileAsync(file, token);
        await EndPartAsync(content, token);
    }

    /// <summary>Writes a piece of an increment's content. That of a segment is compressed if it gets shorter.</summary>
    public async ValueTask WritePieceAsync(ReadOnlyMemory<byte> piece, CancellationToken token)
    {
        if (_header is { IsSegment: true })
        {
            using var buffer = MemoryPool<byte>.Shared.Rent(piece.Length);
            var packed = buffer.Memory[..piece.Length];
            if (BrotliEncoder.TryCompress(piece.Span, packed.Span, out var length, BrotliQuality, BrotliWindowBits))
            {
                await WritePieceAsync(BackupFormat.CompressedPiece, packed[..length], token);
                return;
            }
        }

        await WritePieceAsync(BackupFormat.Piece, piece, token);
    }

    /// <summary>
    /// Writes the rows of tables without a leader. An empty page gives an empty piece, so the reader sees progress.
    /// </summary>
    public async ValueTask WriteLeaderlessRowsAsync(IReplicaRows rows, CancellationToken token)
    {
        await foreach (var page in rows.ReadAsync(token))
        {
            for (var at = 0; at < Math.Max(1, page.Length); at += BackupFormat.PieceBytes)
            {
                var piece = page.Slice(at, Math.Min(BackupFormat.PieceBytes, page.Length - at));
                await WritePieceAsync(BackupFormat.LeaderlessPiece, piece, token);
            }
        }
    }

    /// <summary>Records when the rows of tables without a leader had all been read.</summary>
    public async ValueTask WriteLeaderlessTimeAsync(DateTimeOffset time, CancellationToken token)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, UnixTime.ToMicroseconds(time));
        await WritePieceAsync(BackupFormat.LeaderlessTime, bytes, token);
    }

    private async ValueTask WritePieceAsync(byte kind, ReadOnlyMemory<byte> piece, CancellationToken token)
    {
        var head = new byte[1 + sizeof(int)];
        head[0] = kind;
        BinaryPrimitives.WriteInt32LittleEndian(head.AsSpan(1), piece.Length);
        await WriteAsync(head, token);
        await EndPartAsync(piece, token);
    }

    private ValueTask BeginFileAsync(BackupFile file, CancellationToken token)
    {
        // The kind (1 byte), the name's length (1), the name and the file's length (8) precede the content.
        var name = Encoding.ASCII.GetBytes(file.Name);
        var head = new byte[2 + name.Length + sizeof(long)];
        head[0] = BackupFormat.File;
        head[1] = (byte)name.Length;
        name.CopyTo(head, 2);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(2 + name.Length), file.Length);
        return WriteAsync(head, token);
    }

    /// <summary>Writes a part's content, and its checksum.</summary>
    private async ValueTask EndPartAsync(ReadOnlyMemory<byte> content, CancellationToken token)
    {
        for (var at = 0; at < content.Length; at += ChunkBytes)
        {
            await WritePartBytesAsync(content.Slice(at, Math.Min(ChunkBytes, content.Length - at)), token);
        }

        await WriteAsync(_partHash.GetHashAndReset(), token);
    }

    /// <summary>Ends the backup.</summary>
    /// <returns>The SHA-256 of the whole backup.</returns>
    public async ValueTask<byte[]> EndAsync(CancellationToken token)
    {
        await WriteAsync(new byte[] { BackupFormat.End }, token);
        await WriteAsync(_totalHash.GetCurrentHash(), token);
        await target.FlushAsync(token);
        return _totalHash.GetHashAndReset();
    }

    public void Dispose()
    {
        _totalHash.Dispose();
        _partHash.Dispose();
    }

    private async ValueTask WritePartBytesAsync(ReadOnlyMemory<byte> bytes, CancellationToken token)
    {
        if (rate is not null)
        {
            await rate.TakeAsync(bytes.Length, token);
        }

        _partHash.AppendData(bytes.Span);
        await WriteAsync(bytes, token);
    }

    private async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken token)
    {
        await target.WriteAsync(bytes, token);
        _totalHash.AppendData(bytes.Span);
        Written += bytes.Length;
        WrittenAt = Environment.TickCount64;
    }
}
