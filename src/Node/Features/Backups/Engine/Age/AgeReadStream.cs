using System.Security.Cryptography;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>
/// Reads a file that may be in age's format. It returns only authenticated bytes of such a file, and reports the end
/// only after the last chunk. Any other file passes through unchanged.
/// </summary>
internal sealed class AgeReadStream : SequentialStream
{
    private const int EncryptedChunkBytes = AgeCrypto.ChunkBytes + AgeCrypto.TagBytes;

    private readonly Stream _source;
    private readonly string _name;

    // Null for a clear file.
    private ChaCha20Poly1305? _cipher;

    // Encrypted bytes that were read from the file, and how many. The buffer holds one byte more than a chunk, because
    // a chunk is known to be the last one only when no byte follows it.
    private byte[] _input = [];
    private int _inputLength;

    // The plaintext of the current chunk, and the part of it that the caller has not read yet. In a clear file, _unread
    // starts with the bytes that were read to recognise the format.
    private byte[] _output = [];
    private ReadOnlyMemory<byte> _unread;
    private long _chunkIndex;
    private bool _ended;

    private AgeReadStream(Stream source, string name)
    {
        _source = source;
        _name = name;
    }

    public override bool CanRead => true;

    /// <summary>Whether the file is in age's format.</summary>
    public bool IsEncrypted => _cipher is not null;

    private static ReadOnlySpan<byte> Magic => "age-encryption.org/"u8;

    private static ReadOnlySpan<byte> ArmorMagic => "-----BEGIN AGE"u8;

    /// <summary>Recognises the format by the first line, and takes ownership of the stream.</summary>
    /// <exception cref="AgeNoKeyException">The file is encrypted, and no key fits.</exception>
    /// <exception cref="AgeDamagedException">The header is damaged. Reads throw this for a damaged chunk.</exception>
    public static AgeReadStream Open(Stream source, string name, AgeIdentities identities)
    {
        var stream = new AgeReadStream(source, name);
        try
        {
            stream.ReadStart(identities);
            return stream;
        }
        catch (Exception failed)
        {
            FaultyFile.Blame(name, failed);
            stream.Dispose();
            throw;
        }
    }

    /// <summary>Skips to the file's end, and returns at least its last 64 KiB. It must be the first read.</summary>
    public byte[] ReadEnd()
    {
        var start = IsEncrypted ? _source.Position - _inputLength : 0;
        _chunkIndex = Math.Max(0, ((_source.Length - start) / EncryptedChunkBytes) - 1);
        _source.Position = start + (_chunkIndex * EncryptedChunkBytes);
        (_inputLength, _unread) = (0, default);
        using var end = new MemoryStream();
        CopyTo(end);
        return end.ToArray();
    }

    public override int Read(Span<byte> buffer)
    {
        try
        {
            if (_unread.IsEmpty && _cipher is null)
            {
                return _source.Read(buffer);
            }

            if (_unread.IsEmpty && !_ended)
            {
                ReadChunk(_cipher!);
            }
        }
        catch (Exception failed)
        {
            FaultyFile.Blame(_name, failed);
            throw;
        }

        var count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        _cipher?.Dispose();
        _source.Dispose();
        base.Dispose(disposing);
    }

    private void ReadStart(AgeIdentities identities)
    {
        var start = new byte[Magic.Length];
        var length = _source.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        if (start.AsSpan().StartsWith(ArmorMagic))
        {
            throw new AgeNoKeyException($"{_name} is encrypted as text (age --armor); decrypt it with `age -d` first");
        }

        if (!Magic.SequenceEqual(start))
        {
            _unread = start.AsMemory(0, length);
            return;
        }

        // The header must fit into this buffer, which has space for hundreds of recipients.
        _input = new byte[EncryptedChunkBytes + 1];
        _output = new byte[AgeCrypto.ChunkBytes];
        start.CopyTo(_input, 0);
        _inputLength = length;
        FillInput();
        var (fileKey, headerLength) = AgeHeader.Read(_input.AsSpan(0, _inputLength), _name, identities);
        Consume(headerLength);

        FillInput();
        if (_inputLength < AgeCrypto.PayloadNonceBytes)
        {
            throw new AgeDamagedException(_name, "the file is truncated after its age header");
        }

        _cipher = AgeCrypto.PayloadCipher(fileKey, _input.AsSpan(0, AgeCrypto.PayloadNonceBytes));
        Consume(AgeCrypto.PayloadNonceBytes);
    }

    private void ReadChunk(ChaCha20Poly1305 cipher)
    {
        FillInput();
        var isLast = _inputLength <= EncryptedChunkBytes;
        var chunk = _input.AsSpan(0, Math.Min(_inputLength, EncryptedChunkBytes));

        // Only an empty file has an empty chunk.
        var minLength = AgeCrypto.TagBytes + (_chunkIndex == 0 ? 0 : 1);
        var nonce = AgeCrypto.ChunkNonce(_chunkIndex, isLast);
        if (chunk.Length < minLength || !AgeCrypto.TryDecrypt(cipher, nonce, chunk, _output))
        {
            var cause = isLast ? "was changed, or the file is truncated" : "was changed";
            throw new AgeDamagedException(_name, $"encrypted chunk {_chunkIndex + 1} {cause}");
        }

        _unread = _output.AsMemory(0, chunk.Length - AgeCrypto.TagBytes);
        _chunkIndex++;
        _ended = isLast;
        Consume(chunk.Length);
    }

    private void FillInput()
    {
        while (_inputLength < _input.Length && _source.Read(_input.AsSpan(_inputLength)) is var count and > 0)
        {
            _inputLength += count;
        }
    }

    private void Consume(int count)
    {
        _input.AsSpan(count.._inputLength).CopyTo(_input);
        _inputLength -= count;
    }
}
