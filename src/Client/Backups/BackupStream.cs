using System.Security.Cryptography;

namespace RaftCluster.Client;

/// <summary>
/// Validates a backup while it is downloaded: parses its header, counts its bytes and verifies its checksums.
/// </summary>
/// <remarks>
/// A backup is a header, its content, a zero byte as the end mark, and the SHA-256 of all that. Its length is unknown
/// until it ends. So the last 32 bytes are always held back from the hash, because they may be that checksum.
/// </remarks>
internal sealed class BackupStream : IDisposable
{
    private const int HashBytes = 32;
    private const byte EndMark = 0;

    private readonly IncrementalHash _content = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    // The first bytes, until they include the whole header.
    private readonly List<byte> _start = [];

    // The last bytes so far: at the end they are the checksum of everything before.
    private byte[] _tail = [];

    // The byte before the tail. The header also ends with a checksum, so only the end mark identifies a complete
    // backup.
    private byte _byteBeforeTail = byte.MaxValue;

    /// <summary>The backup's header; null until it has been received.</summary>
    internal BackupInfo? Info { get; private set; }

    /// <summary>The number of bytes received.</summary>
    internal long Length { get; private set; }

    /// <summary>Processes the next bytes of the backup.</summary>
    /// <exception cref="InvalidDataException">It is no backup, or its beginning is damaged.</exception>
    internal void Append(ReadOnlySpan<byte> bytes)
    {
        Length += bytes.Length;
        if (Info is null)
        {
            CollectHeader(bytes);
        }

        HashAllButTail(bytes);
    }

    private void CollectHeader(ReadOnlySpan<byte> bytes)
    {
        _start.AddRange(bytes);
        var start = _start.ToArray();

        // The length is 0 while too few bytes have arrived to tell it.
        var headerLength = BackupInfo.LengthOf(start);
        if (headerLength > 0 && start.Length >= headerLength)
        {
            Info = BackupInfo.Parse(start.AsSpan(0, headerLength));
            _start.Clear();
        }
    }

    /// <summary>Adds bytes to the hash, except for the last 32 so far, which become the tail.</summary>
    private void HashAllButTail(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > HashBytes)
        {
            // Hash a long chunk in place, instead of concatenating it with the tail.
            _content.AppendData(_tail);
            _content.AppendData(bytes[..^HashBytes]);
            _byteBeforeTail = bytes[^(HashBytes + 1)];
            _tail = bytes[^HashBytes..].ToArray();
            return;
        }

        byte[] seen = [.. _tail, .. bytes];
        var beforeTail = Math.Max(0, seen.Length - HashBytes);
        _content.AppendData(seen.AsSpan(0, beforeTail));
        _byteBeforeTail = beforeTail > 0 ? seen[beforeTail - 1] : _byteBeforeTail;
        _tail = seen[beforeTail..];
    }

    /// <summary>Verifies the checksums after the last byte, and returns the result.</summary>
    /// <param name="digest">
    /// The SHA-256 of the complete backup as the node reported it; null if it reported none.
    /// </param>
    /// <exception cref="InvalidDataException">The backup is incomplete, or differs from what the node sent.</exception>
    internal BackupResult Complete(byte[]? digest)
    {
        var content = _content.GetCurrentHash();
        _content.AppendData(_tail);
        var fileHash = _content.GetHashAndReset();
        if (Info is not { } info || _byteBeforeTail != EndMark || !content.AsSpan().SequenceEqual(_tail))
        {
            throw new InvalidDataException("it is incomplete: it does not end with the checksum of its contents");
        }

        return digest is null || digest.AsSpan().SequenceEqual(fileHash)
            ? new BackupResult(info, Length, fileHash)
            : throw new InvalidDataException("the received data is not what the node sent: the checksums differ");
    }

    /// <inheritdoc/>
    public void Dispose() => _content.Dispose();
}
