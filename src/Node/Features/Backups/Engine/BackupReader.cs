using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Reads a backup sequentially, and verifies its checksums on the way. Opening it reads the header. The caller then
/// reads a full backup with <see cref="ReadFiles"/>, or an increment with <see cref="NextPiece"/>.
/// </summary>
/// <remarks>
/// After the header come parts, each with a byte for its kind and a SHA-256: the files of a full backup, or the pieces
/// of an increment. The rows of tables without a leader may follow, in pieces of their own kind, or as one file in the
/// older format 2. The end has the SHA-256 of the whole backup.
/// </remarks>
internal sealed class BackupReader : IDisposable
{
    /// <summary>Small enough to stay out of the large object heap, because each segment has a reader.</summary>
    private const int ChunkBytes = 64 << 10;

    private readonly Stream _source;
    private readonly string _name;
    private readonly IncrementalHash _totalHash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _chunk = new byte[ChunkBytes];

    // How many of the files that the header lists were read.
    private int _filesRead;

    // Receives the pieces with the rows of tables without a leader; null before the first.
    private Stream? _leaderlessTarget;

    private BackupReader(Stream source, string name)
    {
        _source = source;
        _name = name;
    }

    public BackupHeader Header { get; private set; } = null!;

    /// <summary>How many bytes were read.</summary>
    public long Offset { get; private set; }

    public bool IsAtEnd { get; private set; }

    /// <summary>
    /// When the node had read the last row of the tables without a leader; null if the backup does not record that. It
    /// is known at the end.
    /// </summary>
    public DateTimeOffset? LeaderlessReadAt { get; private set; }

    /// <summary>Reads the header of a backup, and takes ownership of the stream.</summary>
    /// <exception cref="BackupException">The file is not a backup, is damaged, or is from a newer version.</exception>
    /// <exception cref="IOException">It can't be read.</exception>
    public static BackupReader Open(Stream source, string name)
    {
        var reader = new BackupReader(source, name);
        try
        {
            reader.ReadHeader();
            return reader;
        }
        catch
        {
            reader.Dispose();
            throw;
        }
    }

    /// <summary>Reads all files of a full backup, and its end.</summary>
    /// <param name="open">
    /// Opens the target for a file. Its bytes are verified only after all of them have been written.
    /// </param>
    public void ReadFiles(Func<BackupFile, Stream> open)
    {
        while (NextPart() is { } kind)
        {
            if (kind == BackupFormat.LeaderlessPiece)
            {
                ReadLeaderlessPiece(open);
                continue;
            }

            if (kind != BackupFormat.File || _filesRead == Header.Files.Length)
            {
                throw UnexpectedPartError();
            }

            ReadFile(open);
        }

        if (_filesRead < Header.Files.Length)
        {
            throw DamageError(Offset, $"it ends before {Header.Files[_filesRead].Name}");
        }
    }

    /// <summary>Reads and verifies only the first file of a full backup.</summary>
    public byte[] ReadFirstFile()
    {
        if (NextPart() != BackupFormat.File)
        {
            throw UnexpectedPartError();
        }

        using var content = new MemoryStream();
        ReadFile(_ => content);
        return content.ToArray();
    }

    /// <summary>Opens the target for an increment's rows of tables without a leader.</summary>
    public Func<BackupFile, Stream> OpenLeaderlessTarget { get; set; } = static _ => Stream.Null;

    /// <summary>Reads and verifies the next piece of an increment.</summary>
    /// <returns>Null at the verified end of the backup.</returns>
    public byte[]? NextPiece()
    {
        var kind = IsAtEnd ? null : NextPart();
        while (kind == BackupFormat.LeaderlessPiece)
        {
            ReadLeaderlessPiece(OpenLeaderlessTarget);
            kind = NextPart();
        }

        if (kind is null)
        {
            return null;
        }

        // An increment of format 2 has one file, with the rows of tables without a leader.
        if (kind == BackupFormat.File && Header.Format == BackupFormat.WithLeaderlessFile && _filesRead == 0)
        {
            ReadFile(OpenLeaderlessTarget);
            return NextPiece();
        }

        if (kind == BackupFormat.CompressedPiece)
        {
            return ReadCompressedPiece();
        }

        if (kind != BackupFormat.Piece)
        {
            throw UnexpectedPartError();
        }

        return ReadPiece(minLength: 1);
    }

    /// <summary>Copies a piece with rows of tables without a leader. Only two formats have such pieces.</summary>
    private void ReadLeaderlessPiece(Func<BackupFile, Stream> open)
    {
        if (Header.Format is not (BackupFormat.WithLeaderlessPieces or BackupFormat.Partial))
        {
            throw UnexpectedPartError();
        }

        _leaderlessTarget ??= open(new BackupFile(ReplicasFile.Name, 0));
        _leaderlessTarget.Write(ReadPiece(minLength: 0));
    }

    private byte[] ReadCompressedPiece()
    {
        var at = Offset;
        using var buffer = MemoryPool<byte>.Shared.Rent(BackupFormat.PieceBytes);
        var piece = buffer.Memory.Span[..BackupFormat.PieceBytes];
        return BrotliDecoder.TryDecompress(ReadPiece(minLength: 1), piece, out var length) && length > 0
            ? piece[..length].ToArray()
            : throw DamageError(at, "a block can't be decompressed");
    }

    private byte[] ReadPiece(int minLength)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        var at = Offset;
        Read(length, "a block's length");
        var count = BinaryPrimitives.ReadInt32LittleEndian(length);
        if (count < minLength || count > BackupFormat.PieceBytes)
        {
            throw DamageError(at, "a block has an invalid length");
        }

        var piece = new byte[count];
        Read(piece, "a block");
        CheckHash(SHA256.HashData(piece), at, "a block");
        return piece;
    }

    public BackupException DamageError(long at, string what) =>
        FaultyFile.Error(_name, $"is corrupt: byte {at}: {what}");

    public void Dispose()
    {
        _leaderlessTarget?.Dispose();
        _source.Dispose();
        _totalHash.Dispose();
    }

    /// <summary>The error for a part whose kind, the last byte that was read, is not allowed here.</summary>
    private BackupException UnexpectedPartError() => DamageError(Offset - 1, "an unexpected section starts here");

    private void ReadHeader()
    {
        var start = new byte[BackupFormat.FixedBytes];
        var got = _source.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        if (got < start.Length || !start.AsSpan(0, BackupFormat.Magic.Length).SequenceEqual(BackupFormat.Magic))
        {
            throw FaultyFile.Error(_name, "is not a backup: its header is wrong");
        }

        _totalHash.AppendData(start);
        Offset = start.Length;

        var format = BinaryPrimitives.ReadInt32LittleEndian(start.AsSpan(BackupFormat.FormatOffset));
        var length = BinaryPrimitives.ReadInt32LittleEndian(start.AsSpan(BackupFormat.HeaderLengthOffset));
        if (format is < BackupFormat.Plain or > BackupFormat.Partial)
        {
            throw FaultyFile.Error(
                _name,
                $"has format {format}; this version reads {BackupFormat.Plain} to {BackupFormat.Partial}"
            );
        }

        if (length is < 2 or > BackupFormat.MaximumHeader)
        {
            throw DamageError(BackupFormat.HeaderLengthOffset, "the header has an invalid length");
        }

        var json = new byte[length];
        Read(json, "the header");
        CheckHash(_totalHash.GetCurrentHash(), BackupFormat.FixedBytes, "the header");
        try
        {
            Header = BackupHeader.Read(json);
        }
        catch (JsonException other)
        {
            throw FaultyFile.Error(_name, $"has a header that this version can't read: {other.Message}");
        }
    }

    /// <summary>Reads the kind of the next part. At the end it verifies the whole backup, and returns null.</summary>
    private byte? NextPart()
    {
        Span<byte> kind = stackalloc byte[1];
        Read(kind, "the next part");
        if (kind[0] == BackupFormat.LeaderlessTime)
        {
            LeaderlessReadAt = UnixTime.FromMicroseconds(
                BinaryPrimitives.ReadInt64LittleEndian(ReadPiece(sizeof(long)))
            );
            Read(kind, "the next part");
        }

        if (kind[0] != BackupFormat.End)
        {
            return kind[0];
        }

        var at = Offset - 1;
        CheckHash(_totalHash.GetCurrentHash(), at, "the whole backup");
        if (_source.Read(_chunk, 0, 1) > 0)
        {
            throw DamageError(Offset, "there is extra data after the end of the backup");
        }

        IsAtEnd = true;
        return null;
    }

    /// <summary>Copies the next file, whose name and length must be those that the header lists.</summary>
    private void ReadFile(Func<BackupFile, Stream> open)
    {
        var at = Offset;
        var file = Header.Files[_filesRead];

        // The name's length (1 byte), the name and the file's length (8) precede the content.
        Span<byte> head = stackalloc byte[1 + file.Name.Length + sizeof(long)];
        Read(head, file.Name);
        if (
            head[0] != file.Name.Length
            || Encoding.ASCII.GetString(head.Slice(1, file.Name.Length)) != file.Name
            || BinaryPrimitives.ReadInt64LittleEndian(head[(1 + file.Name.Length)..]) != file.Length
        )
        {
            throw DamageError(at, $"expected the file {file.Name} of {file.Length} bytes, but found a different one");
        }

        at = Offset;
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var target = open(file);
        for (var left = file.Length; left > 0; )
        {
            var chunk = _chunk.AsSpan(0, (int)Math.Min(ChunkBytes, left));
            Read(chunk, file.Name);
            hash.AppendData(chunk);
            target.Write(chunk);
            left -= chunk.Length;
        }

        CheckHash(hash.GetHashAndReset(), at, file.Name);
        _filesRead++;
    }

    /// <summary>Reads a stored SHA-256, and compares it with the computed one.</summary>
    private void CheckHash(ReadOnlySpan<byte> computed, long at, string what)
    {
        Span<byte> expected = stackalloc byte[BackupFormat.HashBytes];
        var end = Offset;
        Read(expected, $"the checksum of {what}");
        if (!computed.SequenceEqual(expected))
        {
            throw DamageError(at, $"{what}, up to byte {end}, does not match its SHA-256 checksum");
        }
    }

    private void Read(Span<byte> bytes, string what)
    {
        var read = _source.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        if (read < bytes.Length)
        {
            throw FaultyFile.Error(_name, $"is truncated: it ends at byte {Offset + read}, in {what}");
        }

        _totalHash.AppendData(bytes);
        Offset += bytes.Length;
    }
}
